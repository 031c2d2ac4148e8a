//go:build !unix

package signing

import (
	"io/fs"
	"os"
)

// ownerOf reports the owner as unknown, because file modes do not control access on these platforms.
func ownerOf(fs.FileInfo) (user int, known bool) { return 0, false }

func openSecret(path string) (*os.File, error) { return os.Open(path) }
