package docs_test

import (
	"os"
	"testing"
)

// Released guides tell users to install, run and copy the Python client from docs/examples/python. Only real files
// work for all of them. A symbolic link becomes a line of text in a Windows checkout or a raw download, and dangles
// after Docker's COPY. A wrapper that imports the original fails once it is copied.
func TestOldPythonPathIsACopyOfTheClient(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"gossip_price.py", "pyproject.toml", "setup.py", "LICENSE"} {
		original, copied := "deploy/python/"+name, "docs/examples/python/"+name
		if info, err := os.Lstat(root + copied); err == nil && !info.Mode().IsRegular() {
			t.Fatalf("%s has mode %v, want a regular file", copied, info.Mode())
		}
		want := read(t, original)
		if os.Getenv("UPDATE_DOCS") != "" {
			if err := os.WriteFile(root+copied, []byte(want), 0o644); err != nil { //nolint:gosec // source code
				t.Fatal(err)
			}
		}
		if read(t, copied) != want {
			t.Errorf("%s differs from %s; edit only the latter, and run UPDATE_DOCS=1 go test ./test/docs", copied, original)
		}
	}
}

// A package can include only the files in its own directory, so each client has a copy of the license.
func TestClientsHaveTheProjectLicense(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"deploy/python/LICENSE", "deploy/typescript/LICENSE"} {
		if read(t, file) != read(t, "LICENSE") {
			t.Errorf("%s differs from LICENSE, want a copy", file)
		}
	}
}
