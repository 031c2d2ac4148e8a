//go:build slow

package outages_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/cluster"
)

const (
	deploy       = "../../deploy/"
	startTimeout = 3 * time.Minute // for any process, on a busy machine
)

type labels map[string]string

// notification is a webhook request from Alertmanager.
type notification struct {
	at          time.Time
	GroupLabels labels
	Alerts      []struct{ Annotations labels }
}

// alertmanager is a real Alertmanager that sends its notifications to a test server.
type alertmanager struct {
	addr string

	mu            sync.Mutex // guards notifications
	notifications []notification
}

func startAlertmanager(t *testing.T) *alertmanager {
	t.Helper()
	a := &alertmanager{addr: freeAddr(t)}
	pager := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		c := notification{at: time.Now()}
		if err := json.NewDecoder(r.Body).Decode(&c); err != nil {
			t.Errorf("decode a notification: %v", err)
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		a.notifications = append(a.notifications, c)
	}))
	t.Cleanup(pager.Close)
	dir := t.TempDir()
	file := copyFile(t, "alertmanager/alertmanager.yml", dir,
		"# webhook_configs:", "webhook_configs:",
		"https://pager.example", pager.URL)
	serve(t, a.addr, "alertmanager", "--config.file="+file, "--storage.path="+dir,
		"--cluster.listen-address=")
	return a
}

func (a *alertmanager) notificationsFor(network string) []notification {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(a.notifications), func(c notification) bool {
		isAboutTestMachine := c.GroupLabels["alertname"] == "DiskLow"
		return c.GroupLabels["network"] != network || isAboutTestMachine
	})
}

// prometheus is the URL of a real Prometheus server.
type prometheus string

// targets is an entry of static_configs.
type targets struct {
	Targets []string `json:"targets"`
	Labels  labels   `json:"labels"`
}

func startPrometheus(t *testing.T, a *alertmanager, nodes, bootstrapNodes []targets) prometheus {
	t.Helper()
	dir := t.TempDir()
	copyFile(t, "prometheus/alerts.yml", dir)
	file := copyFile(t, "prometheus/prometheus.yml", dir,
		"alertmanager:9093", a.addr,
		`- targets: ["node1:9000", "node2:9000", "node3:9000", "node4:9000"]`, string(encode(t, nodes)),
		`- targets: ["bootstrap:9000"]`, string(encode(t, bootstrapNodes)))
	addr := freeAddr(t)
	serve(t, addr, "prometheus", "--config.file="+file, "--storage.tsdb.path="+filepath.Join(dir, "data"))
	return prometheus("http://" + addr)
}

// query evaluates an expression, and returns the labels of the resulting series.
func (p prometheus) query(t *testing.T, expression string) (series []labels) {
	t.Helper()
	var result struct {
		Data struct{ Result []struct{ Metric labels } }
	}
	address := string(p) + "/api/v1/query?query=" + url.QueryEscape(expression)
	must(t, request(t, http.MethodGet, address, nil, &result))
	for _, sample := range result.Data.Result {
		series = append(series, sample.Metric)
	}
	return series
}

// copyFile copies a file from deploy/ to a directory. replacements are pairs of an old and a new text.
func copyFile(t *testing.T, name, dir string, replacements ...string) string {
	t.Helper()
	content, err := os.ReadFile(deploy + name)
	must(t, err)
	text := string(content)
	for pair := range slices.Chunk(replacements, 2) {
		if !strings.Contains(text, pair[0]) {
			t.Fatalf("%s doesn't contain %q, which the test replaces", name, pair[0])
		}
		text = strings.ReplaceAll(text, pair[0], pair[1])
	}
	path := filepath.Join(dir, filepath.Base(name))
	must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// serve runs Prometheus or Alertmanager until the test ends, and returns when it is ready.
func serve(t *testing.T, addr, program string, arguments ...string) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	command := exec.CommandContext(ctx, program, append(arguments, "--web.listen-address="+addr)...)
	var log bytes.Buffer
	command.Stderr = &log
	t.Cleanup(func() {
		cancel()
		_ = command.Wait() // it was killed
		if t.Failed() {
			t.Logf("the log of %s:\n%s", program, &log)
		}
	})
	if err := command.Start(); err != nil {
		t.Fatalf("%v; scripts/outages.sh installs the program", err)
	}
	cluster.Eventually(t, startTimeout, program+" is ready", func() bool {
		return request(t, http.MethodGet, "http://"+addr+"/-/ready", nil, nil) == nil
	})
}

// request sends a JSON body, and decodes the response into result unless that is nil.
func request(t *testing.T, method, address string, body []byte, result any) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
	must(t, err)
	r.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch {
	case response.StatusCode != http.StatusOK:
		return fmt.Errorf("%s %s: %s", method, address, response.Status)
	case result == nil:
		return nil
	}
	return json.NewDecoder(response.Body).Decode(result)
}

func freeAddr(t *testing.T) string {
	t.Helper()
	return fmt.Sprint("127.0.0.1:", cluster.FreePort(t))
}

func encode(t *testing.T, value any) []byte {
	t.Helper()
	text, err := json.Marshal(value)
	must(t, err)
	return text
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
