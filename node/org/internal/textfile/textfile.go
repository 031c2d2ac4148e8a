// Package textfile reads, renders and writes the files in an organization's or a member's directory. It may use the
// disk, but knows nothing about what the files contain.
package textfile

import (
	"io/fs"
	"strings"
	"text/template"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
)

// File is a file or directory to write.
type File struct {
	Name string
	Text string
	Mode fs.FileMode

	replaces  bool // it may exist already
	isMounted bool
}

// The modes of directories.
const (
	PublicDir = fs.ModeDir | 0o755
	SecretDir = fs.ModeDir | 0o700
)

// Public returns a new file that every user may read.
func Public(name, text string) File { return File{Name: name, Text: text, Mode: 0o644} }

// Secret returns a new file that only its owner may read.
func Secret(name, text string) File { return File{Name: name, Text: text, Mode: 0o600} }

// Replacement returns new content for a file, which keeps its permissions. If there is no such file, it is public.
func Replacement(name, text string) File {
	return File{Name: name, Text: text, Mode: 0o644, replaces: true}
}

// Mounted returns a Replacement for containers, which run as another user. Every user may read it and its directory,
// regardless of the umask.
func Mounted(name, text string) File {
	return File{Name: name, Text: text, Mode: 0o644, replaces: true, isMounted: true}
}

// Read returns a file as UTF-8 with LF line endings, which the edits rely on. Every file has the size limit that
// nodes apply to the roster.
func Read(path string) (string, error) { return global.ReadFile(path, roster.MaxFileBytes) }

// Render fills in one of the templates in the directory "template".
func Render(templates fs.FS, name string, data any) (string, error) {
	var text strings.Builder
	parsed, err := template.ParseFS(templates, "template/"+name)
	if err == nil {
		err = parsed.Execute(&text, data)
	}
	return text.String(), err
}

// Names returns the files' names. That of a directory ends with a slash.
func Names(files []File) (names []string) {
	for _, f := range files {
		if f.Mode.IsDir() {
			f.Name += "/"
		}
		names = append(names, f.Name)
	}
	return names
}
