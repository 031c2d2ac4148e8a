//go:build slow && unix

package onchain_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/cluster"
)

// waitTimeout bounds each wait.
const waitTimeout = 3 * time.Minute

// shell is an operator's terminal. Its variables persist between commands.
type shell struct {
	t         *testing.T
	dir       string
	modules   string // node_modules for the package.json of these tests
	variables []string
}

// newShell returns a shell in an empty directory, with gossip-price, solcjs and Foundry on its PATH.
func newShell(t *testing.T) *shell {
	t.Helper()
	s := &shell{t: t, dir: t.TempDir()}
	s.modules = s.npmInstall(".")
	path := []string{filepath.Dir(cluster.Build(t)), filepath.Join(s.npmInstall("../../deploy/contracts"), ".bin")}
	for _, tool := range []string{"anvil", "cast", "forge"} { // skip their npm wrappers, which don't forward a kill
		platform := strings.Join([]string{tool, runtime.GOOS, runtime.GOARCH}, "-")
		path = append(path, filepath.Join(s.modules, "@foundry-rs", platform, "bin"))
	}
	s.variables = []string{
		"HOME=" + s.dir,
		"PATH=" + strings.Join(append(path, os.Getenv("PATH")), ":"),
		"FOUNDRY_OFFLINE=true",
	}
	return s
}

// npmInstall installs the locked dependencies of the npm package in dir, and returns their temporary directory.
func (s *shell) npmInstall(dir string) string {
	s.t.Helper()
	install := exec.CommandContext(s.t.Context(), "npm", "ci", "--ignore-scripts", "--silent")
	install.Dir = s.t.TempDir()
	for _, name := range []string{"package.json", "package-lock.json"} {
		s.check(os.WriteFile(filepath.Join(install.Dir, name), []byte(s.read(filepath.Join(dir, name))), 0o600))
	}
	if out, err := install.CombinedOutput(); err != nil {
		s.t.Fatalf("npm ci: %v\n%s", err, out)
	}
	return filepath.Join(install.Dir, "node_modules")
}

func (s *shell) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *shell) read(file string) string {
	s.t.Helper()
	text, err := os.ReadFile(file)
	s.check(err)
	return string(text)
}

func (s *shell) command(script string) *exec.Cmd {
	command := exec.CommandContext(s.t.Context(), "bash", "-aec", script)
	command.Dir = s.dir
	command.Env = s.variables
	return command
}

// try runs commands until one fails, and returns what they print.
func (s *shell) try(script string) (output string, succeeded bool) {
	s.t.Helper()
	// bash -e ignores a failure before &&, so check the last exit status too.
	out, err := s.command(script + "\n[ $? = 0 ]\nenv -0 >variables").CombinedOutput()
	if err == nil {
		saved := strings.TrimSuffix(s.read(filepath.Join(s.dir, "variables")), "\x00")
		s.variables = strings.Split(saved, "\x00")
	}
	return string(out), err == nil
}

// run is try for commands that must succeed.
func (s *shell) run(script string) string {
	s.t.Helper()
	output, succeeded := s.try(script)
	if !succeeded {
		s.t.Fatalf("%s\nfailed:\n%s", script, output)
	}
	return output
}

// runWithSolc is run for commands that compile with forge, and keeps none of their variables. Other commands don't
// get FOUNDRY_SOLC, because cast would then start the compiler each time, which takes a second.
func (s *shell) runWithSolc(script string) string {
	s.t.Helper()
	solc, err := filepath.Abs("../../scripts/solc.sh")
	s.check(err)
	return s.run("(FOUNDRY_SOLC='" + solc + "'\n" + script + ")")
}

// await repeats commands until they succeed.
func (s *shell) await(script string) (output string) {
	s.t.Helper()
	defer func() {
		if s.t.Failed() {
			s.t.Logf("the last try printed:\n%s", output)
		}
	}()
	cluster.Eventually(s.t, waitTimeout, script, func() (succeeded bool) {
		output, succeeded = s.try(script)
		return succeeded
	})
	return output
}

// start runs one command in the background, until stop is called or the test ends.
func (s *shell) start(line string) (stop func()) {
	s.t.Helper()
	var log strings.Builder
	command := s.command("exec env " + line)
	command.Stdout = &log
	command.Stderr = &log
	s.check(command.Start())
	stop = sync.OnceFunc(func() {
		_ = command.Process.Kill() // it may have exited already
		_ = command.Wait()
	})
	s.t.Cleanup(func() {
		stop()
		if s.t.Failed() {
			s.t.Logf("%s\n%s", line, log.String())
		}
	})
	return stop
}

// page yields the command blocks of a document in order.
type page struct {
	t      *testing.T
	blocks []string
}

// blocksOf returns a document's fenced blocks, except sample output (language "text").
func blocksOf(text string) (blocks []string) {
	for _, m := range regexp.MustCompile("(?ms)^ *```(\\w*)\n(.*?\n) *```$").FindAllStringSubmatch(text, -1) {
		if language, body := m[1], m[2]; language != "text" {
			blocks = append(blocks, body)
		}
	}
	return blocks
}

// openPage collects a document's blocks. The test fails if it ends without running all of them.
func openPage(t *testing.T, text string) *page {
	t.Helper()
	p := &page{t: t, blocks: blocksOf(text)}
	t.Cleanup(func() {
		if !t.Failed() && len(p.blocks) > 0 {
			t.Errorf("nothing runs this block:\n%s", p.blocks[0])
		}
	})
	return p
}

// next returns the next block, which must contain text. replacements are pairs of a placeholder and its value.
func (p *page) next(text string, replacements ...string) string {
	p.t.Helper()
	if len(p.blocks) == 0 || !strings.Contains(p.blocks[0], text) {
		p.t.Fatalf("want %q in the next block; the remaining blocks are %q", text, p.blocks)
	}
	block := p.blocks[0]
	p.blocks = p.blocks[1:]
	for pair := range slices.Chunk(replacements, 2) {
		if !strings.Contains(block, pair[0]) {
			p.t.Fatalf("want the placeholder %q in this block:\n%s", pair[0], block)
		}
		block = strings.ReplaceAll(block, pair[0], pair[1])
	}
	return block
}

// guide returns the first block of a guide that contains text. replacements are pairs of a placeholder and its value.
func (s *shell) guide(name, text string, replacements ...string) string {
	s.t.Helper()
	blocks := blocksOf(s.read("../../docs/guides/" + name + ".md"))
	i := slices.IndexFunc(blocks, func(block string) bool { return strings.Contains(block, text) })
	if i < 0 {
		s.t.Fatalf("no block in %s.md contains %q", name, text)
	}
	return strings.TrimSpace((&page{t: s.t, blocks: blocks[i:]}).next(text, replacements...))
}
