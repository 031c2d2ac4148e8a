//go:build slow

package contracts_test

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// mutant describes the removal of one check from a source file.
type mutant struct {
	file       string
	begin, end int // the check's byte offsets
	by         string
}

// withoutConditions returns one mutant per operand of each if condition, with that operand neutralized.
func withoutConditions(file, source string) (mutants []mutant) {
	for _, at := range regexp.MustCompile(`\bif \((.+?)\) [a-z_{]`).FindAllStringSubmatchIndex(source, -1) {
		begin, condition := at[2], source[at[2]:at[3]]
		operator, neutral := " || ", "false"
		if strings.Contains(condition, " && ") {
			operator, neutral = " && ", "true"
		}
		for operand := range strings.SplitSeq(condition, operator) {
			mutants = append(mutants, mutant{file, begin, begin + len(operand), neutral})
			begin += len(operand) + len(operator)
		}
	}
	return mutants
}

// otherChecks maps each check that is not an if condition to the text that disables it.
func otherChecks() map[string]string {
	return map[string]string{
		// Access and signatures
		" onlyOwner":                                      "",
		"msg.sender != guardian":                          "true",
		"_check(report, ids);":                            "",
		"_checkNotFuture(round, observedAt);":             "",
		"_checkNotFuture(entry.round, entry.observedAt);": "",
		"_currentTerm().checkSignatures(_signedDigest(report, ids), report.signatures);": "",
		"if (signers[next++] == signer) break;":                                          "if (signers[next] == signer) break; next++;",
		"changed[0].from = 0;":                                                           "",

		// History
		"head.isOlderThan(entry)":                "true",
		"head.get(STORED_AT) != block.timestamp": "true",

		// Revoke, pause and resume
		"earlier[next] == signers[i]":                    "true",
		"Math.min(entry.round, entry.observedAt / 1000)": "entry.round",
		"_epoch++;":                                      "",
		"_revokedAt = uint64(block.timestamp);":          "",
		"ring.resumedAt = block.timestamp;":              "",
		"!head.isPaused()":                               "true",
		"!isPaused(head)":                                "true",
		".set(ROUND, 0)":                                 "",
		".set(STORED_AT, 0)":                             "",
		".set(COUNT, 0)":                                 "",
		".set(OBSERVED_AT, _justAfter(block.timestamp))": "",
		"_justAfter(ring.resumedAt)":                     "0",

		// Feeds
		"_emptyAllFeeds();":                "",
		"_emptyFeed(earlier);":             "",
		"_emptyFeed(ring.head.get(FEED));": "",
		"_copyTo(number, entry);":          "",
		"ring.grow(HISTORY_SIZE);":         "",
		"length < MAX_SYMBOL && ":          "",
	}
}

func findMutants(t *testing.T, sources map[string]string) (mutants []mutant) {
	t.Helper()
	unused := otherChecks()
	for _, file := range slices.Sorted(maps.Keys(sources)) {
		mutants = append(mutants, withoutConditions(file, sources[file])...)
		for check, by := range otherChecks() {
			for _, at := range regexp.MustCompile(regexp.QuoteMeta(check)).FindAllStringIndex(sources[file], -1) {
				mutants = append(mutants, mutant{file, at[0], at[1], by})
				delete(unused, check)
			}
		}
	}
	if len(mutants) < 100 || len(unused) > 0 {
		t.Errorf("found %d checks, want at least 100; patterns without a match: %v", len(mutants), unused)
	}
	return mutants
}

// failingTest runs the TestContract tests against the contracts compiled in dir, and returns the name of the first
// one that fails.
func failingTest(t *testing.T, program, dir string) string {
	t.Helper()
	const contractTests = "^TestContract"
	flags := []string{"-test.run", contractTests, "-test.failfast", "-test.short"}
	tests := exec.CommandContext(t.Context(), program, flags...)
	tests.Env = append(os.Environ(), compiledDirEnv+"="+dir)
	out, err := tests.CombinedOutput()
	if err == nil {
		return ""
	}
	failed := regexp.MustCompile(`--- FAIL: (.+) \(`).FindSubmatch(out)
	if failed == nil {
		t.Fatalf("the test binary failed without a failing test: %v\n%.2000s", err, out)
	}
	return string(failed[1])
}

// TestEachCheckIsCoveredByATest removes one check at a time from the contracts, and expects a test to fail.
func TestEachCheckIsCoveredByATest(t *testing.T) {
	t.Parallel()
	// The optimizer takes most of the compile time and doesn't affect the checks. Warnings are ignored, because
	// removing a check causes them.
	fast := strings.NewReplacer(
		"viaIR: true", "viaIR: false",
		"enabled: true", "enabled: false",
		"output.errors || []", `(output.errors || []).filter((e) => e.severity === "error")`,
	)
	root := newBuildDir(t, fast.Replace(text(t, "build.js")))
	original := sources(t)
	delete(original, "MockGossipPrice.sol")                               // scripts/foundry.sh tests it
	dirs := map[string]string{"nothing": filepath.Join(root, "original")} // keyed by the removed check
	writeFiles(t, dirs["nothing"], original)
	for i, m := range findMutants(t, original) {
		source := original[m.file]
		line := 1 + strings.Count(source[:m.begin], "\n")
		what := fmt.Sprintf("%s:%d %q for %q", m.file, line, m.by, source[m.begin:m.end])
		dirs[what] = filepath.Join(root, fmt.Sprint(i))
		writeFiles(t, dirs[what], original)
		writeFiles(t, dirs[what], map[string]string{m.file: source[:m.begin] + m.by + source[m.end:]})
	}
	run(t, root, nil, slices.AppendSeq([]string{"node", "build.js"}, maps.Values(dirs))...)
	// The tests run once per mutant. Build them separately, because the race detector would add minutes.
	program := filepath.Join(root, "contracts.test")
	run(t, ".", nil, "go", "test", "-c", "-buildvcs=false", "-o", program, ".")
	for what, dir := range dirs {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			failing := failingTest(t, program, dir)
			t.Logf("fails: %s", failing)
			if (failing == "") != (what == "nothing") {
				t.Errorf("first failing test = %q, want one if and only if a check was removed", failing)
			}
		})
	}
}
