package rows

import (
	"regexp"

	"github.com/gossip-price/gossip-price/global/input"
)

// maxText is the maximum size in bytes of a line, a JSON object or a table row. A row is under 8 KiB, and an
// API response is a few MiB.
const maxText = 64 << 20

// framePattern matches the borders, headings and footers that SQL shells print around a result. None of them
// can contain a price.
var framePattern = regexp.MustCompile(`^(` +
	`[-+|: ]*---[-+|: ]*` +
	`|\(\d+ (rows?|Zeilen?|lignes?|filas?)\)` +
	`|row_to_json|to_jsonb?|jsonb?_agg|jsonb_pretty|array_to_json|jsonb?_build_object` +
	`)$`)

// maxFrame is the size in bytes of the longest line that is matched against framePattern.
const maxFrame = 1 << 20

// hasNoContent reports whether a line is blank or matches framePattern.
func hasNoContent(line string) bool {
	line = input.Trim(line)
	return line == "" || (len(line) <= maxFrame && framePattern.MatchString(line))
}

// skipToContent advances to the next non-empty line, or returns io.EOF.
func skipToContent(lines *input.Lines) error {
	for {
		if err := lines.Next(); err != nil || lines.Text != "" {
			return err
		}
	}
}
