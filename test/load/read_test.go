//go:build slow

package load_test

import (
	"bufio"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

const (
	// baseline is the release that the checkout is compared with.
	baseline = "4d813ca"
	// The margin for noise is a factor, because times vary by up to half between runs, and a constant for short runs.
	noiseFactor  = 1.5
	noiseSeconds = 0.1
)

// checkNoSlower compares the baseline's seconds with the checkout's.
func checkNoSlower(t *testing.T, title string, before, after float64) {
	t.Helper()
	if limit := before*noiseFactor + noiseSeconds; after > limit {
		t.Errorf("%s: took %.2f s, want at most %.2f s, because %s took %.2f s", title, after, limit, baseline, before)
	}
}

// The test times verify, mirror and prices --all against the baseline. Both must print the same output, and the
// checkout must be no slower. Pass -rows and -runs after "-args --".
func TestReadCommandsKeepUpWithBaseline(t *testing.T) { //nolint:paralleltest // other tests would skew the measurement
	flags := flag.NewFlagSet("read", flag.ContinueOnError)
	rows := flags.Int("rows", 100_000, "number of rows, with 20 pairs per round")
	runs := flags.Int("runs", 3, "number of runs of each command; the median counts")
	check(t, flags.Parse(flag.Args()))
	rounds := *rows / 20
	if rounds < 1 || *runs < 1 {
		t.Fatal("-rows must be at least 20, and -runs at least 1")
	}
	c := &comparison{t: t, runs: *runs, programs: [2]string{buildBaseline(t), cluster.Build(t)}}
	server := postgrestest.Start(t, "-c", "fsync=on", "-c", "synchronous_commit=on", "-c", "full_page_writes=on")
	network := storetest.NewNetwork(t, "acme", nodes, quorum)
	trust := []string{"--network", "acme", "--signers", signersOf(network)}
	single, export := signedExport(t, network, rounds, 1), signedExport(t, network, rounds, 20)

	source, target := server.Database(t), server.Database(t)
	run(t, c.programs[0], "migrate", "--database", source)
	run(t, c.programs[0], "migrate", "--database", target)
	fmt.Fprintf(t.Output(), "\n| Command, %d rounds | %s | This checkout | Ratio | Peak RSS |\n", rounds, baseline)
	fmt.Fprintln(t.Output(), "|---|---|---|---|---|")
	c.compare("verify, 20 pairs", func(program string) measurement {
		return run(t, program, append([]string{"verify", export}, trust...)...)
	})
	c.compare("verify, 1 pair", func(program string) measurement {
		return run(t, program, append([]string{"verify", single}, trust...)...)
	})
	mirror := func(program, from, to string) measurement {
		m := run(t, program, append([]string{"mirror", "--from", from, "--database", to}, trust...)...)
		if want := fmt.Sprintf("%d stored", 20*rounds); !strings.Contains(m.lastLine, want) {
			t.Fatalf("mirror printed %q, want %q", m.lastLine, want)
		}
		return m
	}
	c.compare("mirror, file to SQLite", func(program string) measurement {
		file := filepath.Join(t.TempDir(), "prices.db")
		defer os.Remove(file)
		return mirror(program, export, "sqlite:"+file)
	})
	c.compare("mirror, file to Postgres", func(program string) measurement {
		return mirror(program, export, emptied(t, source))
	})
	urls := map[string]string{} // each program reads from a server of its own version
	for _, program := range c.programs {
		urls[program] = startAPI(t, program, append([]string{"--database", source}, trust...))
	}
	c.compare("mirror, HTTP to Postgres", func(program string) measurement {
		m := mirror(program, urls[program], emptied(t, target))
		m.output = "" // it names the URL
		return m
	})
	for _, database := range []string{source, target} {
		m := run(t, c.programs[1], "prices", "--all", "--json", "--network", "acme", "--database", database)
		if m.lines != 20*rounds {
			t.Errorf("the mirror's database has %d rows, want %d", m.lines, 20*rounds)
		}
	}
	c.compare("prices --all --json, Postgres", func(program string) measurement {
		return run(t, program, "prices", "--all", "--json", "--network", "acme", "--database", source)
	})
	c.compare("prices --all --json, HTTP", func(program string) measurement {
		return run(t, program, "prices", "--all", "--json", "--url", urls[program])
	})
}

// comparison measures commands with two programs.
type comparison struct {
	t        *testing.T
	runs     int
	programs [2]string // the baseline and the checkout
}

// compare alternates between the programs and prints a row of the table.
func (c *comparison) compare(title string, measure func(program string) measurement) {
	var seconds [2][]float64
	peak := 0
	for range c.runs {
		before, after := measure(c.programs[0]), measure(c.programs[1])
		if before.output != after.output {
			c.t.Errorf("%s: the output has the hash %s, want %s as from %s", title, after.output, before.output, baseline)
		}
		seconds[0], seconds[1] = append(seconds[0], before.seconds), append(seconds[1], after.seconds)
		peak = max(peak, after.peak)
	}
	before, after := median(seconds[0]), median(seconds[1])
	fmt.Fprintf(c.t.Output(), "| %s | %.1f s | %.1f s | %.2f | %d MiB |\n",
		title, before, after, after/before, peak>>10)
	checkNoSlower(c.t, title, before, after)
}

// measurement describes one run of a command.
type measurement struct {
	seconds  float64
	peak     int    // RSS in KiB
	output   string // a hash of stdout
	lines    int
	lastLine string
}

// run runs a program. It samples /proc, because the child's rusage includes the memory of this process before the
// exec.
func run(t *testing.T, program string, args ...string) (m measurement) {
	t.Helper()
	stdout, err := os.Create(filepath.Join(t.TempDir(), "stdout"))
	check(t, err)
	defer func() { check(t, errors.Join(stdout.Close(), os.Remove(stdout.Name()))) }()
	var stderr strings.Builder
	command := exec.CommandContext(t.Context(), program, args...)
	command.Env, command.Stdout, command.Stderr = []string{"HOME=" + t.TempDir()}, stdout, &stderr
	began := time.Now()
	check(t, command.Start())
	highWaterMark := regexp.MustCompile(`VmHWM:\s*(\d+)`)
	for global.Wait(t.Context(), 20*time.Millisecond) {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", command.Process.Pid))
		found := highWaterMark.FindSubmatch(status)
		if found == nil { // the process has exited
			break
		}
		m.peak, _ = strconv.Atoi(string(found[1]))
	}
	if err := command.Wait(); err != nil {
		t.Fatalf("%s: %v\n%s", args, err, &stderr)
	}
	m.seconds = time.Since(began).Seconds()
	_, err = stdout.Seek(0, io.SeekStart)
	check(t, err)
	hash := sha256.New()
	lines := bufio.NewScanner(io.TeeReader(stdout, hash))
	for lines.Scan() {
		m.lines, m.lastLine = m.lines+1, lines.Text()
	}
	check(t, lines.Err())
	m.output = fmt.Sprintf("%.8x", hash.Sum(nil))
	return m
}

// emptied deletes a database's prices and returns its URL. The checkpoint keeps one run from paying for another.
func emptied(t *testing.T, database string) string {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), database)
	check(t, err)
	_, err = conn.Exec(t.Context(), "TRUNCATE prices; CHECKPOINT")
	check(t, errors.Join(err, conn.Close(t.Context())))
	return database
}

func buildBaseline(t *testing.T) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), baseline)
	build := exec.CommandContext(t.Context(), "sh", "-euc", cluster.ReleaseScript(baseline), "build", program)
	build.Dir = "../.."
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", baseline, err, out)
	}
	return program
}

// startAPI starts a mirror that only serves its database, and returns its URL.
func startAPI(t *testing.T, program string, args []string) string {
	t.Helper()
	addr := fmt.Sprint("127.0.0.1:", cluster.FreePort(t))
	args = slices.Concat([]string{"mirror", "--from", os.DevNull, "--follow", "--addr", addr}, args)
	command := exec.CommandContext(t.Context(), program, args...)
	command.Env = []string{"HOME=" + t.TempDir()}
	check(t, command.Start())
	t.Cleanup(func() { _ = command.Wait() }) // the end of the test's context has killed it
	cluster.Eventually(t, time.Minute, "the mirror responds", func() bool {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+addr+"/v1/prices/latest", nil)
		response, err := http.DefaultClient.Do(request)
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
	return "http://" + addr
}

// signedExport writes one-minute rounds as JSON lines, and returns the file's path.
func signedExport(t *testing.T, network *storetest.Network, rounds, pairs int) string {
	t.Helper()
	network.Pairs = storetest.Pairs(pairs)
	file, err := os.Create(filepath.Join(t.TempDir(), "prices.jsonl"))
	check(t, err)
	out, end := bufio.NewWriter(file), time.Now().Truncate(time.Hour)
	for i := range rounds {
		round := consensus.Round(end.Add(time.Duration(i-rounds) * time.Minute).Unix())
		for _, row := range storetest.Rows(network.Certify(t, round, 3000+i%100), "acme") {
			_ = json.NewEncoder(out).Encode(row) // Flush reports the error
		}
	}
	check(t, errors.Join(out.Flush(), file.Close()))
	return file.Name()
}

func signersOf(network *storetest.Network) string {
	var addresses []string
	for _, member := range network.Roster {
		addresses = append(addresses, member.String())
	}
	return strings.Join(addresses, ",")
}
