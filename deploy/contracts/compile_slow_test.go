//go:build slow

package contracts_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// sources returns the Solidity files in this directory, by name.
func sources(t *testing.T) map[string]string {
	t.Helper()
	names, err := filepath.Glob("*.sol")
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for _, name := range names {
		files[name] = text(t, name)
	}
	return files
}

func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// run runs a command in dir, and returns its standard output.
func run(t *testing.T, dir string, stdin []byte, args ...string) []byte {
	t.Helper()
	var stderr bytes.Buffer
	command := exec.CommandContext(t.Context(), args[0], args[1:]...)
	command.Dir = dir
	command.Stdin = bytes.NewReader(stdin)
	command.Stderr = &stderr
	out, err := command.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, &stderr)
	}
	return out
}

// newBuildDir returns a temporary directory with the given build.js and its npm dependencies.
func newBuildDir(t *testing.T, build string) string {
	t.Helper()
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{
		"build.js":          build,
		"package.json":      text(t, "package.json"),
		"package-lock.json": text(t, "package-lock.json"),
	})
	run(t, dir, nil, "npm", "ci", "--ignore-scripts", "--silent")
	return dir
}

// The committed ABI and bytecode must match the sources, and the examples in the Solidity guide must compile.
func TestCommittedBytecodeMatchesSources(t *testing.T) {
	t.Parallel()
	dir := newBuildDir(t, text(t, "build.js"))
	writeFiles(t, dir, sources(t))
	blocks := regexp.MustCompile("(?s)```solidity\n(.*?)```")
	examples := blocks.FindAllStringSubmatch(text(t, "../../docs/guides/solidity.md"), -1)
	if len(examples) == 0 {
		t.Error("docs/guides/solidity.md has no example")
	}
	for i, example := range examples {
		writeFiles(t, dir, map[string]string{fmt.Sprintf("Example%d.sol", i): example[1]})
	}
	run(t, dir, nil, "node", "build.js")
	for _, name := range []string{"GossipPrice.json", "PriceFeed.json"} {
		if text(t, filepath.Join(dir, name)) != text(t, name) {
			t.Errorf("%s does not match the sources; in deploy/contracts, run npm ci && node build.js", name)
		}
	}
}

// A block explorer has only solc and the output of `build.js --input`, and must get the committed bytecode.
func TestExplorerInputReproducesBytecode(t *testing.T) {
	t.Parallel()
	dir := newBuildDir(t, text(t, "build.js"))
	writeFiles(t, dir, sources(t))
	input := run(t, dir, nil, "node", "build.js", "--input")
	const solcAlone = `console.log(require("solc").compile(require("fs").readFileSync(0, "utf8")))`
	var output struct {
		Contracts map[string]map[string]struct {
			EVM struct{ Bytecode struct{ Object string } }
		}
	}
	if err := json.Unmarshal(run(t, dir, input, "node", "-e", solcAlone), &output); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"GossipPrice", "PriceFeed"} {
		bytecode := output.Contracts[name+".sol"][name].EVM.Bytecode.Object
		if !strings.Contains(text(t, name+".json"), `"0x`+bytecode+`"`) {
			t.Errorf("%s compiles to %.100s..., want the bytecode in %[1]s.json", name, bytecode)
		}
	}
}
