package global

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// ReadFile is like ReadText for the file at path. Its errors include the path.
func ReadFile(path string, limit int) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }()
	text, err := ReadText(file, limit)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// ReplaceFile writes a file atomically, so that a reader finds either the old or the new content, even after a crash.
// The new file belongs to the current user, and has the permissions perm (before the umask).
//
// The data is first written to path+tempSuffix, which is overwritten if it exists. A file's only writer should pass a
// constant suffix, so that crashes leave at most one such file behind. Other callers need a random suffix.
func ReplaceFile(path, tempSuffix string, data []byte, perm fs.FileMode) error {
	temporary, err := os.OpenFile(path+tempSuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, perm)
	if err != nil {
		return err
	}
	_, err = temporary.Write(data)
	err = errors.Join(err, temporary.Sync(), temporary.Close()) // without Sync, a crash could leave an empty file
	if err == nil {
		err = os.Rename(temporary.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(temporary.Name()))
	}
	return nil
}
