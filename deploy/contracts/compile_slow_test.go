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

// sources returns the Solidity files of this folder by their names.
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

func writeFiles(t *testing.T, folder string, files map[string]string) {
	t.Helper()
	if err := os.MkdirAll(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// run runs a command in a folder, and returns what it prints.
func run(t *testing.T, folder string, stdin []byte, args ...string) []byte {
	t.Helper()
	var stderr bytes.Buffer
	command := exec.CommandContext(t.Context(), args[0], args[1:]...)
	command.Dir = folder
	command.Stdin = bytes.NewReader(stdin)
	command.Stderr = &stderr
	out, err := command.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, &stderr)
	}
	return out
}

// workshop returns a folder with a script build.js and the packages that it needs.
func workshop(t *testing.T, build string) string {
	t.Helper()
	folder := t.TempDir()
	writeFiles(t, folder, map[string]string{
		"build.js":          build,
		"package.json":      text(t, "package.json"),
		"package-lock.json": text(t, "package-lock.json"),
	})
	run(t, folder, nil, "npm", "ci", "--ignore-scripts", "--silent")
	return folder
}

// The committed abi and bytecode are those of the sources, and the examples for integrators compile.
func TestCompiled(t *testing.T) {
	t.Parallel()
	folder := workshop(t, text(t, "build.js"))
	writeFiles(t, folder, sources(t))
	blocks := regexp.MustCompile("(?s)```solidity\n(.*?)```")
	examples := blocks.FindAllStringSubmatch(text(t, "../../docs/guides/solidity.md"), -1)
	if len(examples) == 0 {
		t.Error("docs/guides/solidity.md has no example")
	}
	for i, example := range examples {
		writeFiles(t, folder, map[string]string{fmt.Sprintf("Example%d.sol", i): example[1]})
	}
	run(t, folder, nil, "node", "build.js")
	for _, name := range []string{"GossipPrice.json", "PriceFeed.json"} {
		if text(t, filepath.Join(folder, name)) != text(t, name) {
			t.Errorf("%s is of another source. In deploy/contracts: npm ci && node build.js", name)
		}
	}
}

// An explorer has nothing but solc and what `build.js --input` prints. It must get the committed bytecode.
func TestInputForExplorers(t *testing.T) {
	t.Parallel()
	folder := workshop(t, text(t, "build.js"))
	writeFiles(t, folder, sources(t))
	input := run(t, folder, nil, "node", "build.js", "--input")
	const solcAlone = `console.log(require("solc").compile(require("fs").readFileSync(0, "utf8")))`
	var output struct {
		Contracts map[string]map[string]struct {
			EVM struct{ Bytecode struct{ Object string } }
		}
	}
	if err := json.Unmarshal(run(t, folder, input, "node", "-e", solcAlone), &output); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"GossipPrice", "PriceFeed"} {
		bytecode := output.Contracts[name+".sol"][name].EVM.Bytecode.Object
		if !strings.Contains(text(t, name+".json"), `"0x`+bytecode+`"`) {
			t.Errorf("%s gets other bytecode: %.100s", name, bytecode)
		}
	}
}
