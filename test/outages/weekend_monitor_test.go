//go:build slow

package outages_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

const (
	// virtualTimeDir is the environment variable that marks the run in virtual time, and names its output directory.
	virtualTimeDir = "TEST_VIRTUALTIMEDIR"
	// scrapeInterval doesn't divide a round, so that the scrapes cover every second of one.
	scrapeInterval = 61 * time.Second
)

// rerunInVirtualTime runs the current test in a binary that is built with the Go runtime's faketime tag, as on
// the Go Playground: whenever all goroutines are blocked, the clock jumps to the next timer. testing/synctest
// can't be used, because its clock stops while a goroutine reads from a socket, as a relay always does.
//
// The run needs an idle machine. The runtime's sysmon thread also polls the sockets, and the clock doesn't wait
// for it. If the OS preempts sysmon after a poll, a read can return minutes late in virtual time.
func rerunInVirtualTime(t *testing.T, dir string) {
	binary := filepath.Join(dir, "virtual.test")
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-tags", "slow,faketime", "-o", binary)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build with faketime: %v\n%s", err, out)
	}
	// -test.timeout would count virtual time.
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Hour)
	defer cancel()
	run := exec.CommandContext(ctx, binary, "-test.run=^"+t.Name()+"$")
	run.Env = []string{
		virtualTimeDir + "=" + dir, "TMPDIR=" + dir, "HOME=" + dir,
		"GOMAXPROCS=1",                           // so that the runtime polls the sockets before each jump
		"GOGC=400", "GODEBUG=gcshrinkstackoff=1", // for speed
	}
	began := time.Now()
	out, err := run.CombinedOutput()
	t.Logf("the run in virtual time took %v", time.Since(began).Round(time.Second))
	if err != nil {
		t.Errorf("the run in virtual time failed: %v\n%s", err, withoutPlaybackHeaders(out))
	}
}

// withoutPlaybackHeaders removes the header that faketime puts before each write: a marker, a time and a length.
func withoutPlaybackHeaders(out []byte) (text []byte) {
	for len(out) > 0 {
		before, after, _ := bytes.Cut(out, []byte("\x00\x00PB"))
		text, out = append(text, before...), after[min(8+4, len(after)):]
	}
	return text
}

// scraper records the metrics that the alerting rules use, and checks that each service is ready.
type scraper struct {
	stop    func()
	began   time.Time
	used    map[string]bool     // metric names
	series  map[string][]string // one value per scrape
	scrapes int
}

func startScraper(t *testing.T, found *findings, services []*service) *scraper {
	rules, err := os.ReadFile(deploy + "prometheus/alerts.yml")
	must(t, err)
	s := &scraper{began: time.Now(), used: map[string]bool{}, series: map[string][]string{}}
	for _, word := range regexp.MustCompile(`\w+`).FindAllString(string(rules), -1) {
		s.used[word] = true
	}
	s.stop = inBackground(t, func(ctx context.Context) {
		for global.Wait(ctx, time.Until(s.began.Add(time.Duration(s.scrapes)*scrapeInterval))) {
			for _, target := range services {
				if body, ready := get(t, target.url+"/readyz"); !ready && !target.restarting.Load() {
					found.add(target.name+" is not ready", "%s", strings.TrimSpace(body))
				}
				if metrics, up := get(t, target.url+"/metrics"); up {
					s.record(target, metrics+"up 1\n")
				} else {
					s.record(target, "up 0\n")
				}
			}
			s.scrapes++
		}
	})
	return s
}

func (s *scraper) record(target *service, metrics string) {
	for line := range strings.Lines(metrics) {
		space := strings.LastIndexByte(line, ' ')
		name, labels, _ := strings.Cut(strings.TrimSuffix(line[:space], "}"), "{")
		if !s.used[name] {
			continue
		}
		value, _ := strconv.ParseFloat(strings.TrimSpace(line[space:]), 64)
		if strings.HasSuffix(name, "_seconds") && value > 1e9 {
			value -= float64(s.began.Unix()) // it is a Unix time, and promtool's clock starts at zero
		}
		series := fmt.Sprintf("%s{job=%q,instance=%q,%s}", name, target.job, target.name, labels)
		s.series[series] = append(s.padded(series), strconv.FormatFloat(value, 'f', -1, 64))
	}
}

// padded returns a series' values in all finished scrapes. Like Prometheus, it marks a missing one as stale.
func (s *scraper) padded(series string) []string {
	values := s.series[series]
	for len(values) < s.scrapes {
		values = append(values, "stale")
	}
	return values
}

// writeRulesTest writes a promtool test, which expects that no alert fires on the recorded metrics.
func (s *scraper) writeRulesTest(t *testing.T, path string) {
	type object = map[string]any
	var input []object
	for series := range s.series {
		input = append(input, object{"series": series, "values": strings.Join(s.padded(series), " ")})
	}
	must(t, os.WriteFile(path, encode(t, object{
		"rule_files":          []string{"alerts.yml"},
		"evaluation_interval": scrapeInterval.String(),
		"tests": []object{{
			"interval":     scrapeInterval.String(),
			"input_series": input,
			"promql_expr_test": []object{{
				// DiskLow is about the machine that runs the test.
				"expr": `count by (severity, alertname) (
					max_over_time(ALERTS{alertstate="firing", alertname!="DiskLow"}[1w]))`,
				"eval_time":   time.Since(s.began).String(),
				"exp_samples": []object{},
			}, {
				// Silence proves nothing unless the rules can see how old the price is.
				"expr":        `max(time() - gossip_price_relay_round_seconds{pair="EUR-USD"}) > bool 60 * 3600`,
				"eval_time":   marketOpens.Sub(s.began).String(),
				"exp_samples": []object{{"labels": "{}", "value": 1}},
			}},
		}},
	}), 0o600))
}

func runPromtool(t *testing.T, rulesTest string) {
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", rulesTest).CombinedOutput(); err != nil {
		t.Errorf("want no alert all weekend; promtool: %v\n%s", err, out)
	}
}

// get returns the body or the error, and whether the status was 200.
func get(t *testing.T, url string) (string, bool) {
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody)
	if err != nil {
		return err.Error(), false
	}
	r.Header.Set("Accept-Encoding", "identity") // compression would slow the test down
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err.Error(), false
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err == nil && response.StatusCode == http.StatusOK
}
