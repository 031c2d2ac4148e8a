package docs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// blocksNotRunByScripts lists the code blocks that none of the scripts runs, each with the reason.
func blocksNotRunByScripts() map[string]string {
	return map[string]string{
		"go install":              "follow.sh installs the binary as the deployment guide does",
		"go test ./...":           "these are the steps of .ci/run",
		"systemctl enable":        "needs systemd as PID 1; follow.sh runs the node the way the unit does",
		"export GP_RELAYRPC":      "needs a chain; test/onchain runs a relay against anvil",
		"gossip-price watch acme": "needs a chain; services.sh runs the watcher against anvil",
		"gossip-price org new acme --preset onchain\ngossip-price backtest": "TestBacktestGuideIsUpToDate runs it",
		"docker compose --profile m":                                        "needs images from a registry; scripts/lint.sh checks their configuration",

		"cp deploy/nginx/":                   "changes the system's nginx; test/public runs its own with this file",
		"nginx -t":                           "needs systemd as PID 1; test/public starts nginx directly",
		"gossip-price prices --url https://": "needs a public host; test/public runs it through nginx",

		"  column \"spread\"":                                                    "TestGuideExampleIsAccepted reads it",
		"CREATE FUNCTION notify_price":                                           "TestNotifyRecipeAnnouncesEachRowOnce runs it",
		"export GP_DATABASEURL=postgres://acme_node":                             "TestMoveRecipeKeepsEveryRow runs it",
		"gossip-price mirror --from sqlite:":                                     "TestMoveRecipeKeepsEveryRow runs it",
		"curl -fsS 'http://127.0.0.1:9000/v1/prices/latest?pair=BTC-USD&at=now'": "TestRetireRecipeKeepsHistory runs it",

		"gossip-price org new acme --members members.txt --preset": "consortium.sh runs it with a feeds file",
		"export PKCS11_MODULE":                       "TestPKCS11GuideYieldsAnAddress runs it",
		"gossip-price keygen --from awskms://":       "TestRemoteKeysSignAndRecoverFromOutage runs it",
		"gossip-price org join acme\n":               "consortium.sh runs it with a secret",
		"gossip-price org change acme --remove beta": "TestConsortiumLifecycleFollowsGuides runs it",
	}
}

func TestEveryCodeBlockIsRunByATest(t *testing.T) {
	t.Parallel()
	run := regexp.MustCompile(`(?m)^[^#\n]*(?:follow|block).* (\S+\.md) ("[^"]+"|'[^']+'|\S+)`)
	var calls [][]string
	for _, script := range []string{
		"test/docs/follow.sh", "test/docs/consortium.sh", "test/docs/services.sh", "test/docs/generated.sh",
		"test/docs/upgraded.sh", "scripts/clients.sh", "scripts/compose-e2e.sh", "scripts/kubernetes.sh",
		"scripts/kubernetes/network.sh", "scripts/kubernetes/readers.sh",
	} {
		calls = append(calls, run.FindAllStringSubmatch(read(t, script), -1)...)
	}
	files, reasons, seen := documents(t), blocksNotRunByScripts(), map[string]bool{}
	for _, file := range files {
		// The tests in test/onchain fail unless they run each block of these guides.
		onchain := slices.Contains([]string{
			"docs/guides/contracts.md", "docs/guides/solidity.md", "docs/guides/feeds.md", "docs/guides/pools.md",
		}, file)
		for _, block := range blocks(read(t, file)) {
			found := onchain
			for _, s := range calls {
				if begin := strings.Trim(s[2], `"'`); s[1] == file && strings.HasPrefix(block, begin) {
					found, seen[s[0]] = true, true
				}
			}
			for begin := range reasons {
				if strings.HasPrefix(block, begin) {
					found, seen[begin] = true, true
				}
			}
			if !found {
				t.Errorf("nothing runs this block of %s: add it to test/docs/follow.sh\n%s", file, block)
			}
		}
	}
	for _, s := range calls {
		if !seen[s[0]] {
			t.Errorf("no document has the block of: %s", s[0])
		}
	}
	for begin := range reasons {
		if !seen[begin] {
			t.Errorf("no document has the block %q", begin)
		}
	}
}

// blocks returns the fenced code blocks of a document without their indentation, like block in scripts/lib.sh.
// It skips sample output (language "text") and diagrams.
func blocks(document string) (list []string) {
	for _, m := range regexp.MustCompile("(?ms)^( *)```(\\w*)\n(.*?\n) *```$").FindAllStringSubmatch(document, -1) {
		if indent, language, body := m[1], m[2], m[3]; language != "text" && language != "mermaid" {
			list = append(list, strings.ReplaceAll("\n"+body, "\n"+indent, "\n")[1:])
		}
	}
	return list
}

func TestCitedTestsAndScriptsExist(t *testing.T) {
	t.Parallel()
	var code strings.Builder
	err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, "_test.go") {
			code.WriteString(read(t, strings.TrimPrefix(path, root)))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	names := regexp.MustCompile(`\b(?:Test|Fuzz)[A-Z]\w+|scripts/[\w/-]+\.sh`)
	for _, file := range append(documents(t), "deploy/prometheus/alerts.yml") {
		for _, name := range names.FindAllString(read(t, file), -1) {
			_, err := os.Stat(root + name)
			if err != nil && !strings.Contains(code.String(), "\nfunc "+name+"(") {
				t.Errorf("%s names %s, which does not exist", file, name)
			}
		}
	}
}
