package docs_test

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// TestVerifiersStaySmall keeps key management out of Go programs that only verify prices. Each of these
// dependencies would add modules to their go.mod, or megabytes to their binary.
func TestVerifiersStaySmall(t *testing.T) {
	t.Parallel()
	banned := []string{
		"github.com/ethereum/go-ethereum/accounts/keystore", "github.com/aws", "golang.org/x/oauth2", "cloud.google.com",
	}
	for _, name := range []string{"docs/examples/go", "consensus", "consensus/roster", "consensus/signing", "node/api", "node/client"} {
		out, err := exec.CommandContext(t.Context(), "go", "list", "-buildvcs=false", "-deps", root+name).CombinedOutput()
		if err != nil {
			t.Fatalf("go list -deps %s: %v\n%s", name, err, out)
		}
		for dependency := range strings.FieldsSeq(string(out)) {
			for _, prefix := range banned {
				if strings.HasPrefix(dependency+"/", prefix+"/") {
					t.Errorf("%s depends on %s, which verifiers must not link", name, dependency)
				}
			}
		}
	}
}

// A program that imports node/client links at most 12 modules, this one included. Without cgo, go-ethereum needs one
// more for its signatures. "go mod tidy" also downloads what the package's tests import, so those stay light too.
func TestGoClientLinksFewModules(t *testing.T) {
	t.Parallel()
	const limit = 12
	modules := func(env string, args ...string) []string {
		args = append([]string{"list", "-buildvcs=false", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}"}, args...)
		list := exec.CommandContext(t.Context(), "go", append(args, root+"node/client")...)
		list.Env = append(os.Environ(), env)
		out, err := list.Output()
		if err != nil {
			t.Fatalf("go list: %v", err)
		}
		return slices.Compact(slices.Sorted(strings.FieldsSeq(string(out))))
	}
	for _, env := range []string{"CGO_ENABLED=1", "CGO_ENABLED=0", "GOOS=windows", "GOOS=darwin"} {
		if linked := modules(env); len(linked) > limit {
			t.Errorf("with %s, node/client links %d modules, want at most %d: %s", env, len(linked), limit, linked)
		}
	}
	for _, name := range modules("CGO_ENABLED=0", "-test", "-tags=slow") {
		for _, banned := range []string{"pgx", "sqlite", "libp2p", "prometheus"} {
			if strings.Contains(name, banned) {
				t.Errorf("node/client or its tests depend on %s, want no database driver, libp2p or Prometheus", name)
			}
		}
	}
}
