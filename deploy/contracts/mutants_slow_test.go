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

// mutant is a source with one check taken out.
type mutant struct {
	file       string
	begin, end int // of the check
	by         string
}

// withoutConditions returns a mutant for each operand of each if: that operand decides nothing in it.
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

// otherChecks returns the checks that are no operand of an if, and what takes each one out.
func otherChecks() map[string]string {
	return map[string]string{
		" onlyOwner":                       "",
		"_check(report, ids);":             "",
		"head.isOlderThan(entry)":          "true",
		"head.storedAt != block.timestamp": "true",
		"return i + 1;":                    "return i;",
		"_epoch++;":                        "",
		"changed[0].from = 0;":             "",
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
	if len(mutants) < 60 || len(unused) > 0 {
		t.Errorf("%d checks were found, and these were not: %v", len(mutants), unused)
	}
	return mutants
}

// failingTest runs compiled tests with the contracts of a folder, and names the first that fails.
func failingTest(t *testing.T, program, folder string) string {
	t.Helper()
	const ofContracts = "^Test(Changed|Wrong|Read|Root|Only|EachPair|Price|History|Keep|Bad|Bounds|Owner|" +
		"Configure|Schedule|Former|Revoke|Feed)"
	flags := []string{"-test.run", ofContracts, "-test.failfast", "-test.short"}
	tests := exec.CommandContext(t.Context(), program, flags...)
	tests.Env = append(os.Environ(), compiledFolder+"="+folder)
	out, err := tests.CombinedOutput()
	if err == nil {
		return ""
	}
	failed := regexp.MustCompile(`--- FAIL: (.+) \(`).FindSubmatch(out)
	if failed == nil {
		t.Fatalf("%v\n%.2000s", err, out)
	}
	return string(failed[1])
}

// TestEachCheck takes out one check of the contracts at a time. A test must then fail.
func TestEachCheck(t *testing.T) {
	t.Parallel()
	// The optimizer changes no check, and takes most of the time. Warnings are of what was taken out.
	fast := strings.NewReplacer(
		"viaIR: true", "viaIR: false",
		"enabled: true", "enabled: false",
		"output.errors || []", `(output.errors || []).filter((e) => e.severity === "error")`,
	)
	root := workshop(t, fast.Replace(text(t, "build.js")))
	original := sources(t)
	delete(original, "MockGossipPrice.sol")                                  // scripts/foundry.sh tests it
	folders := map[string]string{"nothing": filepath.Join(root, "original")} // by what is taken out
	writeFiles(t, folders["nothing"], original)
	for i, m := range findMutants(t, original) {
		source := original[m.file]
		line := 1 + strings.Count(source[:m.begin], "\n")
		what := fmt.Sprintf("%s:%d %q for %q", m.file, line, m.by, source[m.begin:m.end])
		folders[what] = filepath.Join(root, fmt.Sprint(i))
		writeFiles(t, folders[what], original)
		writeFiles(t, folders[what], map[string]string{m.file: source[:m.begin] + m.by + source[m.end:]})
	}
	run(t, root, nil, slices.AppendSeq([]string{"node", "build.js"}, maps.Values(folders))...)
	// The tests run once for each check. With the race detector of this run they would take minutes more.
	program := filepath.Join(root, "contracts.test")
	run(t, ".", nil, "go", "test", "-c", "-buildvcs=false", "-o", program, ".")
	for what, folder := range folders {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			failing := failingTest(t, program, folder)
			t.Logf("fails: %s", failing)
			if (failing == "") != (what == "nothing") {
				t.Fail()
			}
		})
	}
}
