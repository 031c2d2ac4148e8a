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
		" onlyOwner":                          "",
		"external onlyWriter":                 "external",
		" active {":                           " {",
		" active\n":                           "\n",
		" active returns":                     " returns",
		"msg.sender != guardian":              "true",
		"_check(report, ids);":                "",
		"_checkAnyAge(report, ids);":          "",
		"_checkNotFuture(round, observedAt);": "",
		"_checkNotFuture(report.round, report.observedAt);": "",
		"if (signers[next++] == signer) break;":             "if (signers[next] == signer) break; next++;",
		"changed[0].from = 0;":                              "",
		"_setGuardian(address(0));":                         "",
		"dashes == 1 && ":                                   "",
		" && length > 0;":                                   ";",

		// History
		"old.isPending() ? old : old.next()":          "old.next()",
		" ^ bytes32(uint256(decimals))":               "",
		"_earlier[i] = Word.wrap(1);":                 "",
		"entry.round > stored.round() && ":            "",
		" && entry.observedAt >= stored.observedAt()": "",

		// Revoke, pause and resume
		"isBanned[key] = true;":                                "",
		"_save(terms());":                                      "",
		" && all[t].from <= block.timestamp":                   "",
		"mayBeForged ? p.cutoff":                               "false ? p.cutoff",
		"p.cutoff : p.feed.newestWord()":                       "0 : p.feed.newestWord()",
		"p.feed.newestWord().floor()":                          "p.cutoff",
		" - Math.min(price(word), 1)":                          "",
		"p.feed.setPaused(false);":                             "",
		" && all[index + 1].from + _maxAge <= block.timestamp": " && false",
		"_tellFeed(p);":                                        "",
		"p.feed.cut(p.cutoff);":                                "",
		"wrongUntil > p.cutoff":                                "true",
		"_earlier[_newest.id() % HISTORY] = _newest;":          "",
		"type(uint32).max : p.cutoff":                          "0 : p.cutoff",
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
