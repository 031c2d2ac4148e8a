package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/test/skip"
)

func TestShortenReducesPseudoVersionsToTheCommit(t *testing.T) {
	t.Parallel()
	for long, want := range map[string]string{
		"v0.0.0-20261223200510-73181fc45b0a":       "73181fc45b0a",
		"v0.0.0-20261223200510-73181fc45b0a+dirty": "73181fc45b0a+dirty",
		"v1.2.4-0.20261223200510-73181fc45b0a":     "73181fc45b0a",
		"v1.2.3-rc1.0.20261223200510-73181fc45b0a": "73181fc45b0a",
		"v1.2.3-4-g73181fc45b0a+dirty":             "73181fc45b0a+dirty",
		"v1.2.3":                                   "v1.2.3",
		"v1.2.3+dirty":                             "v1.2.3+dirty",
		"v1.2.3-rc1":                               "v1.2.3-rc1",
		"73181fc45b0a":                             "73181fc45b0a",
	} {
		if got := shorten(long); got != want {
			t.Errorf("shorten(%s) = %s, want %s", long, got, want)
		}
	}
}

// checkout is a git repository with a small program that prints the version in its build info.
type checkout struct {
	*testing.T
	dir string
}

func newCheckout(t *testing.T) checkout {
	t.Helper()
	for _, program := range []string{"git", "sh", "awk", "sha256sum"} {
		if _, err := exec.LookPath(program); err != nil {
			skip.Unavailablef(t, "%v", err)
		}
	}
	c := checkout{t, t.TempDir()}
	c.write("go.mod", "module example.com/printer\n\ngo 1.26\n")
	c.write("main.go", `package main

import "runtime/debug"

func main() {
	info, _ := debug.ReadBuildInfo()
	print(info.Main.Version)
}
`)
	c.run("git", "init", "--quiet", "--initial-branch", "feature/main")
	c.run("git", "add", ".")
	c.run("git", "commit", "--quiet", "--message", "first")
	return c
}

func (c checkout) write(name, content string) {
	c.Helper()
	if err := os.WriteFile(filepath.Join(c.dir, name), []byte(content), 0o600); err != nil {
		c.Fatal(err)
	}
}

func (c checkout) run(name string, arguments ...string) string {
	c.Helper()
	return run(c.T, c.dir, name, arguments...)
}

// run runs a command without the user's Go and git settings.
func run(t *testing.T, dir, name string, arguments ...string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), name, arguments...)
	command.Dir = dir
	command.Env = append(os.Environ(), "GOFLAGS=-buildvcs=true", "GOWORK=off", "GIT_CONFIG_GLOBAL="+os.DevNull,
		"GOPROXY=direct", // with "off" Go ignores tags; the program has nothing to download
		"GIT_AUTHOR_NAME=a", "GIT_AUTHOR_EMAIL=a@example.com",
		"GIT_COMMITTER_NAME=a", "GIT_COMMITTER_EMAIL=a@example.com")
	out, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", name, arguments, err, out)
	}
	return strings.TrimSpace(string(out))
}

// built returns the version that `go build` stamps into a binary of this checkout.
func (c checkout) built() string {
	c.Helper()
	program := filepath.Join(c.TempDir(), "printer")
	c.run("go", "build", "-o", program, ".")
	return shorten(c.run(program))
}

// image returns the version that a Docker build would compute from the git files that .dockerignore includes.
func (c checkout) image() string {
	c.Helper()
	context := c.TempDir()
	for _, name := range []string{"HEAD", "packed-refs", "refs/heads", "refs/tags"} {
		if !strings.Contains(readFile(c.T, "../../.dockerignore"), "\n!.git/"+name+"\n") {
			c.Errorf(".dockerignore excludes .git/%s, which scripts/version.sh needs", name)
		}
		if _, err := os.Stat(filepath.Join(c.dir, ".git", name)); err == nil {
			run(c.T, context, "mkdir", "-p", filepath.Dir(".git/"+name))
			run(c.T, context, "cp", "-r", filepath.Join(c.dir, ".git", name), ".git/"+name)
		}
	}
	return imageVersion(c.T, context)
}

func imageVersion(t *testing.T, dir string) string {
	t.Helper()
	script, err := filepath.Abs("../../scripts/version.sh")
	if err != nil {
		t.Fatal(err)
	}
	return run(t, dir, "sh", script)
}

// Binaries, images and `go run` must report the same version for a commit, whatever its branches and tags. Builds are
// slow, so this test builds only the final state. TestBinaryAndImageVersionsAgreeAtEachStep builds every state.
func TestVersionIsTheSameForEveryKindOfBuild(t *testing.T) {
	t.Parallel()
	checkOneVersion(t, false)
}

func checkOneVersion(t *testing.T, buildEach bool) {
	t.Helper()
	c := newCheckout(t)
	commit := func() string { return c.run("git", "rev-parse", "--short=12", "HEAD") }
	for _, step := range []struct{ name, script, want string }{
		{"no tag", ":", ""},
		{"branch newer than packed", "git pack-refs --all && git commit --allow-empty -qm second", ""},
		{"no version", "git tag release-1 && git tag v1 && git tag v3.0.0 && git tag v1.02.0", ""},
		{"candidate", "git tag v1.0.0-rc1", "v1.0.0-rc1"},
		{"several tags", "git tag v1.0.0 && git tag v0.9.0", "v1.0.0"},
		{"commit after a tag", "git commit --allow-empty -qm third", ""},
		{"annotated tag", "git tag -a -m x v1.10.0 && git tag v1.9.0 && git pack-refs --all", "v1.10.0"},
		{"detached", "git checkout -q v1.0.0", "v1.0.0"},
		{"moved tag", "git tag -f v1.10.0 HEAD", "v1.10.0"},
		{"newest commit", "git checkout -q - && git commit --allow-empty -qm last && git tag v1.11.0", "v1.11.0"},
	} {
		c.run("sh", "-c", step.script)
		want := step.want
		if want == "" {
			want = commit()
		}
		if image := c.image(); image != want {
			t.Errorf("%s: image version = %s, want %s", step.name, image, want)
		}
		if !buildEach {
			continue
		}
		if built := c.built(); built != want {
			t.Errorf("%s: binary version = %s, want %s", step.name, built, want)
		}
	}
	c.write("main.go", strings.Replace(readFile(t, filepath.Join(c.dir, "main.go")), "print", "println", 1))
	if built, ran := c.built(), checkoutVersion(c.dir); built != "v1.11.0+dirty" || ran != built {
		t.Errorf("with uncommitted changes, go build reports %s and go run %s, want v1.11.0+dirty", built, ran)
	}
}

func TestVersionFallsBackToASourceDigestWithoutGit(t *testing.T) {
	t.Parallel()
	c := newCheckout(t)
	seen := map[string]bool{}
	for _, change := range []string{
		"git checkout -q --orphan unborn", "rm -r .git", "echo gitdir: elsewhere > .git",
		"echo >> main.go", "mkdir a && mv main.go a",
	} {
		c.run("sh", "-c", change)
		got := imageVersion(t, c.dir)
		if !regexp.MustCompile(`^sources-[0-9a-f]{12}$`).MatchString(got) {
			t.Errorf("after %q: version = %q, want sources- and 12 hex digits", change, got)
		}
		seen[got] = true
	}
	if len(seen) != 3 {
		t.Errorf("got the versions %v, want 3: one for each distinct source tree", seen)
	}
	if got := checkoutVersion(c.dir); got != unknownVersion {
		t.Errorf("go run version without git = %s, want %s", got, unknownVersion)
	}
}
