//go:build !unix

package signing

import "io/fs"

// ownerOf reports the owner as unknown, because file modes do not control access on these platforms.
func ownerOf(fs.FileInfo) (user int, known bool) { return 0, false }
