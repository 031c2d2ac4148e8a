package released_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// clientPackages lists the clients that users install with a package manager.
var clientPackages = []clientPackage{
	{
		dir: "deploy/python", manifest: "pyproject.toml",
		sources: []string{"gossip_price.py", "setup.py", "README.md", "LICENSE"},
		fix:     "raise the version in deploy/python/pyproject.toml, and run UPDATE_DOCS=1 go test ./test/docs",
	},
	{
		dir: "deploy/typescript", manifest: "package.json",
		sources: []string{"src", "tsconfig.json", "README.md", "LICENSE"},
		fix:     "run npm version --no-git-tag-version VERSION in deploy/typescript, with a higher version",
	},
}

type clientPackage struct {
	dir      string
	manifest string   // the file with the version
	sources  []string // the other files and directories that the package is built from
	fix      string   // how to raise the version
}

// clientContent is what a client ships. The latest release's clients.json has one for each client's directory.
type clientContent struct {
	Version string            `json:"version"`
	Files   map[string]string `json:"files"` // name -> SHA-256, with LF line endings
}

// Package managers decide by the version. If it is the same, "pip install --upgrade" succeeds and keeps the old code.
func TestChangedClientHasAHigherVersion(t *testing.T) {
	t.Parallel()
	var recorded map[string]clientContent
	if err := json.Unmarshal(latest.read(t, "clients.json"), &recorded); err != nil {
		t.Fatal(err)
	}
	for _, client := range clientPackages {
		released, today := recorded[client.dir], client.content(t, os.DirFS(root))
		changed := changedFiles(released.Files, today.Files)
		if len(changed) > 0 && slices.Compare(versionNumbers(t, today.Version), versionNumbers(t, released.Version)) <= 0 {
			t.Errorf("%s differs from release %s in %s, but its version is %s, want more than %s: %s",
				client.dir, latest.commit, strings.Join(changed, ", "), today.Version, released.Version, client.fix)
		}
	}
}

// content reads the client from a tree of the repository.
func (c clientPackage) content(t *testing.T, tree fs.FS) clientContent {
	t.Helper()
	content := clientContent{Files: map[string]string{}}
	version := regexp.MustCompile(`(?m)^\s*"?version"?\s*[:=]\s*"(.*?)"`)
	add := func(file string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || entry.Name()[0] == '.' { // editors and file managers leave hidden files
			return err
		}
		data, err := fs.ReadFile(tree, file)
		name := strings.TrimPrefix(file, c.dir+"/")
		content.Files[name] = fmt.Sprintf("%x", sha256.Sum256(bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n"))))
		if m := version.FindSubmatch(data); m != nil && name == c.manifest {
			content.Version = string(m[1])
		}
		return err
	}
	for _, source := range append([]string{c.manifest}, c.sources...) {
		if err := fs.WalkDir(tree, path.Join(c.dir, source), add); err != nil {
			t.Fatal(err)
		}
	}
	return content
}

// changedFiles returns the sorted names of the files that were added, removed or edited.
func changedFiles(before, after map[string]string) []string {
	all := maps.Clone(after)
	maps.Copy(all, before)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool { return before[name] == after[name] })
}

// versionNumbers returns the major, minor and patch numbers of a version.
func versionNumbers(t *testing.T, version string) []int {
	t.Helper()
	var major, minor, patch int
	if _, err := fmt.Sscanf(version+"\n", "%d.%d.%d\n", &major, &minor, &patch); err != nil {
		t.Fatalf("a client's version is %q, want three numbers such as 0.1.2: %v", version, err)
	}
	return []int{major, minor, patch}
}
