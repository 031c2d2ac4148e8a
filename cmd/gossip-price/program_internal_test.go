package main

import (
	"bytes"
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/test/message"
)

// gp runs the program and returns its exit code and output.
func gp(t *testing.T, stdin string, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	var out, err bytes.Buffer
	p := program{Env: cli.Env{
		Stdin:  strings.NewReader(stdin),
		Stdout: cli.Plain{Writer: &out},
		Stderr: cli.Plain{Writer: &err},
		Screen: &out,
	}}
	code = p.run(t.Context(), args)
	return code, out.String(), err.String()
}

// expect runs the program, checks its exit code and that stdout and stderr mention the given text, and returns stdout.
func expect(t *testing.T, code int, stdout, stderr, stdin string, args ...string) string {
	t.Helper()
	got, out, err := gp(t, stdin, args...)
	if got != code || !message.Mentions(out, stdout) || !message.Mentions(err, stderr) {
		t.Errorf("gossip-price %s: exit code %d, want %d, %q and %q\nstdout: %s\nstderr: %s",
			strings.Join(args, " "), got, code, stdout, stderr, out, err)
	}
	return out
}

// Exit code 0 means success, 1 a failure and 2 a usage error. Results go to stdout, and errors to stderr.
func TestCommandsUseTheRightExitCodeAndStream(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]struct {
		code           int
		stdout, stderr string
	}{
		"--help":                           {0, "replay-prices", ""},
		"help verify":                      {0, "--signers", ""},
		"prices --help":                    {0, "--follow", ""},
		"version":                          {0, "gossip-price ", ""},
		"version --json":                   {0, `"version":`, ""},
		"completion bash":                  {0, "__start_gossip-price", ""},
		"__complete pri":                   {0, "prices", ""},
		"keygen":                           {0, "private key  ", ""},
		"pricse":                           {exitUsage, "", "did you mean prices?"},
		"refusals":                         {exitUsage, "", `unknown command "refusals"`},
		"--wrong":                          {exitUsage, "", "unknown flag: --wrong\n"},
		"prices --folow":                   {exitUsage, "", "unknown flag: --folow; did you mean --follow?"},
		"prices -j":                        {exitUsage, "", "did you mean --json?"},
		"help wrong":                       {exitUsage, "", `unknown command "wrong"`},
		"completion bsh":                   {exitUsage, "", "did you mean bash?"},
		"version more":                     {exitUsage, "", "gossip-price version --help"},
		"prices --limit 0":                 {exitUsage, "", "--limit…at least 1…0"},
		"prices --limit many":              {exitUsage, "", "invalid argument"},
		"prices --json --csv":              {exitUsage, "", "csv"},
		"prices --at noon":                 {exitUsage, "", "want a time such as 2026-12-23"},
		"prices --pair ether":              {exitUsage, "", "want a pair"},
		"verify":                           {exitUsage, "", "--signers is required"},
		"verify --signers nowhere.txt":     {exitUsage, "", "nowhere.txt"},
		"verify --signers 0x12":            {exitUsage, "", "line 1"},
		"why yesterday":                    {exitUsage, "", "is not a round"},
		"org":                              {exitUsage, "", "subcommand…org new NAME"},
		"org nwe":                          {exitUsage, "", "did you mean new?"},
		"org new":                          {exitUsage, "", "missing argument NAME"},
		"org new acme more":                {exitUsage, "", `unexpected argument "more"`},
		"contract feed":                    {exitUsage, "", "missing argument CONTRACT"},
		"org new Acme":                     {exitUsage, "", "invalid network name"},
		"devnet --nodes 2":                 {exitUsage, "", "between 3 and 32"},
		"devnet --log loud":                {exitUsage, "", "want debug"},
		"keygen --out a --from b":          {exitUsage, "", "out"},
		"keygen --from nowhere.key":        {exitFailure, "", "nowhere.key"},
		"status --url http://[::1]:1":      {exitFailure, "", "cannot reach a node"},
		"migrate":                          {exitFailure, "", "GP_DATABASEURL…owner"},
		"migrate --database sqlite:a.db":   {exitFailure, "", "SQLite needs no migration"},
		"replay-prices --step 1ms":         {exitUsage, "", "must be at least 1s"},
		"replay-prices --pair E":           {exitUsage, "", "--pair"},
		"replay-prices --also E":           {exitUsage, "", "--also"},
		"replay-prices --lie kraken=-100%": {exitUsage, "", "above -100%"},
		"replay-prices --lie kraken=NaN%":  {exitUsage, "", "want a percentage"},
		"replay-prices --lie cracken=1%":   {exitUsage, "", "valid sources: coinbase, "},
		"replay-prices --error gemini":     {exitUsage, "", `--error "gemini"`},
		"replay-prices --silent all=1":     {exitUsage, "", "--silent"},
		"prices --network x --database":    {exitUsage, "", "needs an argument"},
		"prices --network x --database sqlite:/nowhere/p.db": {exitFailure, "", "open database"},
	} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			expect(t, want.code, want.stdout, want.stderr, "", strings.Fields(args)...)
		})
	}
}

func TestCommandsHaveADescriptionAndValidExamples(t *testing.T) {
	t.Parallel()
	call := regexp.MustCompile(`gossip-price( [^#|>)\n]*)?`)
	checked := 0
	var check func(c *cobra.Command)
	check = func(c *cobra.Command) {
		if c.Short == "" || (c.Example == "" && c.HasLocalFlags() && c.Name() != "version" && c.HasParent()) {
			t.Errorf("%s has no description or no example", c.CommandPath())
		}
		for _, example := range call.FindAllString(strings.ReplaceAll(c.Example, "\\\n", ""), -1) {
			checked++
			found, args, err := new(program).root().Find(strings.Fields(example)[1:])
			if err == nil {
				err = found.ParseFlags(args)
			}
			if err == nil {
				err = found.ValidateArgs(found.Flags().Args())
			}
			if err != nil {
				t.Errorf("%s: the example %q is invalid: %v", c.CommandPath(), example, err)
			}
		}
		for _, sub := range c.Commands() {
			if sub.Name() != "completion" { // cobra provides this command
				check(sub)
			}
		}
	}
	check(new(program).root())
	if checked < 25 {
		t.Errorf("found %d examples, want at least 25", checked)
	}
}

// Untrusted text must not be able to control the terminal, and escaping must not change the meaning of JSON.
func TestPlainEscapesControlCharacters(t *testing.T) {
	t.Parallel()
	text := "price\x1b[2J \u202e\u009b \U000e0001 \x7f é 価格\t\n"
	encoded, err := json.Marshal(text)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if _, err := (cli.Plain{Writer: &out}).Write(encoded); err != nil {
		t.Fatal(err)
	}
	var back string
	if err := json.Unmarshal(out.Bytes(), &back); err != nil || back != text {
		t.Errorf("decoded %q (error: %v), want %q", back, err, text)
	}
	if strings.ContainsAny(out.String(), "\x1b\x7f\u009b\u202e\U000e0001") || !strings.Contains(out.String(), "é 価格") {
		t.Errorf("got %q, want control characters escaped and letters unchanged", out.String())
	}
}

func TestConfigPrintsDurationsWithTheirUnit(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("GP_FETCHPRICEINTERVAL", "10")
	t.Setenv("GP_CLOCKSKEW", "2.5")
	t.Setenv("GP_ARCHIVE", "3d")
	out := strings.Join(strings.Fields(expect(t, 0, "GP_ARCHIVE", "", "", "config")), " ")
	for _, want := range []string{"INTERVAL 10s ", "CLOCKSKEW 2.5s ", "ARCHIVE 3d ", "PERIOD 30s ", "SIGNERCOUNT 3 "} {
		if !strings.Contains(out, want) {
			t.Errorf("got %q, want %q in it", out, want)
		}
	}
	expect(t, 0, `"GP_FETCHPRICEINTERVAL":"10"`, "", "", "config", "--json") // programs read this
}

func TestConfigHidesPasswordsAndReportsBadSettings(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("GP_DATABASEURL", "postgres://node:secret@db/prices")
	t.Setenv("GP_SETTLEPERIOD", "7s")
	if out := expect(t, 0, "GP_SETTLEPERIOD", "", "", "config"); strings.Contains(out, "secret") {
		t.Errorf("config reveals the database password:\n%s", out)
	}
	explained := expect(t, 0, "GP_SETTLEPERIOD", "", "", "config", "--explain")
	for _, s := range config.Settings() {
		if !strings.Contains(explained, "# "+s.Description+"\n") {
			t.Errorf("config --explain: want the description of %s in:\n%s", s.Name, explained)
		}
	}
	expect(t, 0, `"GP_SETTLEPERIOD":"7s"`, "", "", "config", "--json")
	t.Setenv("GP_EXTERNALADDR", "/ip4/10.0.0.7")
	expect(t, 0, "GP_SETTLEPERIOD", "warning: GP_EXTERNALADDR", "", "config")
	if out := expect(t, 0, "--database", "", "", "devnet", "--help"); strings.Contains(out, "secret") {
		t.Errorf("devnet --help reveals the database password:\n%s", out)
	}
	t.Setenv("GP_PROPOSERS", "4")
	t.Setenv("GP_SETTLEPERIOD", "soon")
	expect(t, exitFailure, "", "GP_PROPOSERS…obsolete", "", "config")
	expect(t, exitFailure, "GP_SETTLEPERIOD", "1 check failing: settings", "", "doctor")
	expect(t, exitFailure, "", "GP_SETTLEPERIOD", "")
}

// Every setting in the caller's environment or in .env must reach the nodes, unless .env.example lists it as an
// exception.
func TestComposePassesEverySettingToTheNodes(t *testing.T) {
	t.Parallel()
	compose, example := readFile(t, "../../docker-compose.yaml"), readFile(t, "../../.env.example")
	// The paragraph that lists the exceptions is the only one that names GP_CONNECTIONADDR.
	var fixed string
	for paragraph := range strings.SplitSeq(example, "\n\n") {
		if strings.Contains(paragraph, "GP_CONNECTIONADDR") {
			fixed += paragraph + "\n"
		}
	}
	for _, s := range config.Settings() {
		passed := strings.Contains(compose, "  "+s.Name+": ${"+s.Name+":-")
		if listed := regexp.MustCompile(s.Name + `\b`).MatchString(fixed); passed == listed {
			t.Errorf("%s: passed by docker-compose.yaml: %t, exception in .env.example: %t; want exactly one",
				s.Name, passed, listed)
		}
	}
	for name := range strings.Lines(example) {
		name, _, set := strings.Cut(name, "=")
		if set && !strings.HasPrefix(name, "#") && !strings.Contains(compose, "${"+name+":-") {
			t.Errorf("%s is set in .env.example, but docker-compose.yaml doesn't use it", name)
		}
	}
}

// A tag can be moved, so every image needs a digest, and it must be the same in all files.
func TestImagesArePinnedByDigest(t *testing.T) {
	t.Parallel()
	pinned := map[string]string{}
	image := regexp.MustCompile(`(?:[-=]|image: )((?:[a-z]+/)?[a-z]+):(v?[0-9][^}\s]*)`)
	for _, file := range []string{
		"Dockerfile", "docker-compose.yaml", "node/org/template/docker-compose.yaml",
		".github/workflows/ci.yml", ".github/workflows/release.yml",
	} {
		for _, found := range image.FindAllStringSubmatch(readFile(t, "../../"+file), -1) {
			name, version := found[1], found[2]
			other := pinned[name] != "" && pinned[name] != version
			if _, digest, _ := strings.Cut(version, "@sha256:"); len(digest) != 64 || other {
				t.Errorf("%s: %s:%s has no digest, or differs from the version in another file", file, name, version)
			}
			pinned[name] = version
		}
	}
	if len(pinned) < 5 {
		t.Errorf("found the images %v, want at least 5", pinned)
	}
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
