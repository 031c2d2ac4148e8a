package input

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"unicode"
)

// maxPath bounds a path, in bytes, as Linux does.
const maxPath = 4096

// pastedSecret matches a key, a URL, and the keywords of libpq with a password.
var pastedSecret = regexp.MustCompile(`^(0[xX])?[[:xdigit:]]{48,}$|^\w{2,}://|\bpassword=`)

// Path reads the path of a file or a folder. It refuses what a shell would have removed or expanded: quotes,
// variables, ~ and a comment. Otherwise a node would begin in a folder of that odd name, with a new key.
//
// Names that exist are taken as they are, even with a blank at the end: a node may have its key there. So
// pass the text untrimmed.
func Path(text string) (string, error) {
	path := Trim(text)
	switch {
	case path == "":
		return "", refuse("it is empty: want a path")
	case len(path) > maxPath:
		return "", refuse("want a path of at most %d bytes", maxPath)
	}
	withBlanks := strings.TrimRight(text, "\r\n")
	if _, err := os.Lstat(withBlanks); err == nil {
		return withBlanks, nil
	}
	// The error of opening it would show the secret.
	if pastedSecret.MatchString(path) {
		return "", refuse("it looks like a key or a URL: want a path")
	}
	if err := checkNewNames(missingPart(path)); err != nil {
		return "", err
	}
	return path, nil
}

// missingPart returns the end of a path, from the slash before the first name that does not exist.
func missingPart(path string) string {
	path = filepath.ToSlash(path)
	for end := len(path); end > 0; end = strings.LastIndexByte(path[:end], '/') {
		_, err := os.Lstat(path[:end])
		if err == nil || errors.Is(err, fs.ErrPermission) { // opening it gives the better message
			return path[end:]
		}
	}
	return path
}

var apostrophe = regexp.MustCompile(`\pL['’]\pL`)

func checkNewNames(names string) error {
	if err := CheckLiteral(names); err != nil {
		return err
	}
	withoutApostrophes := apostrophe.ReplaceAllString(names, "")
	switch {
	case strings.ContainsAny(withoutApostrophes, quoteMarks):
		return refuse(hasQuotes)
	case shellVariable.MatchString(names):
		return refuse(hasVariable)
	case strings.Contains("/"+names, "/~"):
		return refuse("it has a ~, which only a shell expands: want the full path")
	case strings.Contains(names, `\ `):
		return refuse(`it has a \ before a blank, which only a shell removes: want the blank alone`)
	case strings.ContainsFunc(names, unicode.IsControl):
		return refuse("it has a line end or another control character inside: want one path")
	default:
		return nil
	}
}
