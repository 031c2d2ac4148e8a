package main

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
)

// Flags must accept the same number and duration formats as settings. A new flag that uses pflag's own parser fails
// this test.
func TestFlagsParseNumbersLikeSettings(t *testing.T) {
	t.Parallel()
	forms := map[string][2]string{"duration": {" 600\n", "10m0s"}, "int": {" 010\n", "10"}}
	checked := 0
	for commands := []*cobra.Command{new(program).root()}; len(commands) > 0; commands = commands[1:] {
		c := commands[0]
		commands = append(commands, c.Commands()...)
		c.Flags().VisitAll(func(f *pflag.Flag) {
			form, isNumber := forms[f.Value.Type()]
			if !isNumber {
				return
			}
			checked++
			if err := f.Value.Set(form[0]); err != nil || f.Value.String() != form[1] {
				t.Errorf("%s --%s %q = %s (error: %v), want %s", c.CommandPath(), f.Name, form[0], f.Value, err, form[1])
			}
		})
	}
	if checked < 10 {
		t.Errorf("found %d numeric flags, want at least 10", checked)
	}
}

func TestFlagsRejectMalformedURLsPathsAndAddresses(t *testing.T) {
	t.Parallel()
	for args, cause := range map[string]string{
		"status --url http://me:hunter2#@127.0.0.1:9000":            "%23 for #",
		"prices --url me:hunter2%@127.0.0.1:9000":                   "%25 for %",
		"prices --database postgres://me:hunter2/@127.0.0.1/prices": "%2F for /",
		"migrate --database mysql://me:hunter2@127.0.0.1/prices":    "want postgres://",
		"devnet --prices none --database sqlite:$HOME/prices.db":    "only a shell",
		"devnet --prices none --data=~/net":                         "only a shell",
		"devnet --prices none --api 127.0.0.1":                      "missing port",
		"replay-prices --addr 8080":                                 "missing host",
	} {
		code, _, stderr := gp(t, "", strings.Fields(args)...)
		if code == 0 || !strings.Contains(stderr, cause) || strings.Contains(stderr, "hunter2") {
			t.Errorf("%s: got exit code %d and %q, want a failure with %q and no password", args, code, stderr, cause)
		}
	}
}

// As for net.Listen, an empty port means any free port.
func TestListenAddressMayHaveAnEmptyPort(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var stderr bytes.Buffer
	stdout := &watchWriter{text: `"url":"http://127.0.0.1:`, done: cancel}
	p := program{Env: cli.Env{Stdout: stdout, Stderr: &stderr}}
	if code := p.run(ctx, []string{"replay-prices", "--json", "--addr", "127.0.0.1:"}); code != 0 {
		t.Errorf("exit code = %d, want 0; stderr: %s", code, &stderr)
	}
	// These commands accept the address, and then fail on another flag before they listen.
	for _, address := range []string{"localhost:", "[::1]:", ":", ""} {
		expect(t, exitUsage, "", "must be at least 1s", "", "replay-prices", "--addr", address, "--step", "1ms")
		expect(t, exitUsage, "", "want debug", "", "devnet", "--api", address, "--log", "loud")
	}
}

func TestLogPrintsTimesInUTC(t *testing.T) {
	t.Parallel()
	india := first().In(time.FixedZone("IST", 5*3600+1800))
	for _, format := range []string{"text", "json"} {
		var out bytes.Buffer
		line := slog.NewRecord(india, slog.LevelInfo, "banned", 0)
		line.Add("until", india)
		err := (&cli.Env{Stderr: &out}).Logger(slog.LevelInfo, format).Handler().Handle(t.Context(), line)
		if err != nil || strings.Count(out.String(), "T18:30:00") != 2 {
			t.Errorf("%s log = %q (error: %v), want both times as 18:30:00 UTC", format, out.String(), err)
		}
	}
}
