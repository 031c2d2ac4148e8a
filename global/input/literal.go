package input

import "regexp"

const (
	quoteMarks    = "\"'`‘’“”„"
	shellComment  = `(^|[\s\pZ])#`
	shellVariable = `(\$[A-Za-z_{(]|%[A-Za-z_]{3}\w*%)` // but not the escapes of a%C3%A4

	hasQuotes   = "it has a quote, which only a shell removes: want the value without quotes"
	hasComment  = "it has a comment, which only a shell removes: want the comment on a line of its own"
	hasVariable = "it has a variable, which only a shell expands: want the value of the variable"
)

// CheckLiteral refuses a value that was written for a shell, but has not passed one: it begins with a quote
// or a variable, or a comment follows it. 'docker run --env-file' passes all of these on.
func CheckLiteral(text string) error {
	text = Trim(text)
	switch {
	case regexp.MustCompile(`^[` + quoteMarks + `]`).MatchString(text):
		return refuse(hasQuotes)
	case regexp.MustCompile(shellComment).MatchString(text):
		return refuse(hasComment)
	case regexp.MustCompile(`^` + shellVariable).MatchString(text):
		return refuse(hasVariable)
	default:
		return nil
	}
}
