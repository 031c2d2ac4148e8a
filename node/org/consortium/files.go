package consortium

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/gossip-price/gossip-price/node/internal/atomicfile"
)

// file is a file or directory to create.
type file struct {
	name string
	text string
	mode fs.FileMode
}

const (
	publicDir = fs.ModeDir | 0o755
	secretDir = fs.ModeDir | 0o700
)

func public(name, text string) file { return file{name, text, 0o644} }

func secret(name, text string) file { return file{name, text, 0o600} }

// createFiles creates all of the files in dir, or none. It never overwrites anything.
func createFiles(dir string, files []file) error {
	for i, f := range files {
		if err := f.create(dir); err != nil {
			for _, created := range slices.Backward(files[:i]) {
				err = errors.Join(err, os.Remove(filepath.Join(dir, created.name)))
			}
			return err
		}
	}
	return nil
}

func (f file) create(dir string) error {
	path := filepath.Join(dir, f.name)
	if f.mode.IsDir() {
		return os.Mkdir(path, f.mode.Perm())
	}
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, f.mode)
	if err != nil {
		return err
	}
	_, err = out.WriteString(f.text)
	if err := errors.Join(err, out.Sync(), out.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}

// replaceFiles replaces each file atomically, so that a running node never reads part of one.
func replaceFiles(dir string, files []file) error {
	for _, f := range files {
		target := filepath.Join(dir, f.name)
		if err := atomicfile.Write(target, []byte(f.text), f.mode); err != nil {
			return fmt.Errorf("replace %s: %w", target, err)
		}
	}
	return nil
}

func namesOf(files []file) (names []string) {
	for _, f := range files {
		if f.mode.IsDir() {
			f.name += "/"
		}
		names = append(names, f.name)
	}
	return names
}
