// Package textfile reads, creates and replaces the files in an organization's or a member's directory. It may use the
// disk, but knows nothing about what the files contain.
package textfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/internal/atomicfile"
)

// File is a file or directory to write.
type File struct {
	Name string
	Text string
	Mode fs.FileMode
}

// The modes of directories.
const (
	PublicDir = fs.ModeDir | 0o755
	SecretDir = fs.ModeDir | 0o700
)

// Public returns a file that every user may read.
func Public(name, text string) File { return File{name, text, 0o644} }

// Secret returns a file that only its owner may read.
func Secret(name, text string) File { return File{name, text, 0o600} }

// Read returns a file as UTF-8 with LF line endings, which the edits rely on. Every file has the size limit that
// nodes apply to the roster.
func Read(path string) (string, error) { return global.ReadFile(path, roster.MaxFileBytes) }

// Create creates all of the files in dir, or none. It never overwrites anything.
func Create(dir string, files ...File) error {
	for i, f := range files {
		if err := f.create(dir); err != nil {
			for _, created := range slices.Backward(files[:i]) {
				err = errors.Join(err, os.Remove(filepath.Join(dir, created.Name)))
			}
			return err
		}
	}
	return nil
}

func (f File) create(dir string) error {
	path := filepath.Join(dir, f.Name)
	if f.Mode.IsDir() {
		return os.Mkdir(path, f.Mode.Perm())
	}
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, f.Mode)
	if err != nil {
		return err
	}
	_, err = out.WriteString(f.Text)
	if err := errors.Join(err, out.Sync(), out.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

// Replace replaces each file atomically, so that a running node never reads part of one.
func Replace(dir string, files ...File) error {
	for _, f := range files {
		target := filepath.Join(dir, f.Name)
		if err := atomicfile.Write(target, []byte(f.Text), f.Mode); err != nil {
			return fmt.Errorf("replace %s: %w", target, err)
		}
	}
	return nil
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
