package atomicfile

import (
	"io/fs"

	"github.com/google/renameio/v2/maybe"
)

// The options of Write have no effect on Windows, which has no permission bits.
var IgnoreUmask, ExistingPermissions struct{}

// Write overwrites a file, because renameio can't replace one atomically on Windows.
func Write(path string, data []byte, perm fs.FileMode, _ ...struct{}) error {
	return maybe.WriteFile(path, data, perm)
}
