//go:build slow

package rows_test

import "testing"

// A JSON object and a quoted cell can span lines, so each has its own limit.
func TestReadLimitsTheSizeOfAMultilineRow(t *testing.T) {
	t.Parallel()
	checkEndless(t, `{"notes":["`, "\",\n\"")
	checkEndless(t, "id,sign_data\n\"", "\n")
}
