// Package skip skips the tests that take too long for a plain "go test", and those that this machine can't run.
package skip

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
)

// UnlessSlow gives one test or subtest the build tag slow, so that it can stay in a file with quick ones.
func UnlessSlow(t testing.TB) {
	t.Helper()
	if !isSlow {
		t.Skip("this test takes long; run it with -tags slow")
	}
}

// Unavailablef skips a test, and adds it to the summary of .ci/run, so that it doesn't count as passed.
func Unavailablef(t testing.TB, format string, args ...any) {
	t.Helper()
	reason := strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " ")
	list, err := os.OpenFile(cmp.Or(os.Getenv("TEST_SKIPPED"), os.DevNull), os.O_WRONLY|os.O_APPEND, 0)
	if err == nil {
		_, err = fmt.Fprintf(list, "%s (%s)\n", t.Name(), reason)
		err = errors.Join(err, list.Close())
	}
	if err != nil {
		t.Fatalf("record skipped test: %v", err)
	}
	t.Skip(reason)
}
