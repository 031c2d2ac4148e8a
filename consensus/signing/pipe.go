package signing

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

// maxPipeWait is how long a secrets manager has to write a secret and close the pipe.
const maxPipeWait = time.Minute

// statSecret checks that path is a small file, a pipe or a socket, without opening it.
func statSecret(path string) (fs.FileInfo, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, err
	case info.Mode()&fs.ModeCharDevice != 0:
		return nil, fmt.Errorf("%w: is a terminal or another device; use a file or a pipe (with Docker, -i without -t)",
			global.ErrMalformed)
	case info.Mode().Type()&^(fs.ModeNamedPipe|fs.ModeSocket) != 0:
		return nil, fmt.Errorf("%w: not a regular file", global.ErrMalformed)
	case info.Size() > maxKeyFile:
		return nil, fmt.Errorf("%w: file is %d bytes, want at most %d", global.ErrMalformed, info.Size(), maxKeyFile)
	}
	return info, nil
}

// isAnonymous reports whether an existing path is an inherited pipe or socket that has no name in the file
// system. Other users can't open it, whatever its owner and mode.
func isAnonymous(path string, info fs.FileInfo) bool {
	target, err := filepath.EvalSymlinks(path) // Linux links to "pipe:[N]", and macOS stops at /dev/fd/N
	return !info.Mode().IsRegular() && (err != nil || strings.HasPrefix(target, "/dev/fd/"))
}

// readSecret returns the content of a file or a pipe.
func readSecret(ctx context.Context, path string) ([]byte, error) {
	info, err := statSecret(path)
	if err != nil {
		return nil, err
	}
	if info.Mode().IsRegular() {
		return readBounded(path)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, maxPipeWait,
		fmt.Errorf("the pipe was not written and closed within %s; check the command that supplies it", maxPipeWait))
	defer cancel()
	var content []byte
	done := make(chan error, 1)
	go func() { // opening or reading a pipe can't be interrupted, so this may outlive the call
		var err error
		content, err = readBounded(path)
		done <- err
	}()
	select {
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case err := <-done:
		if err == nil && strings.TrimSpace(string(content)) == "" {
			return nil, fmt.Errorf("%w: the pipe is empty; check the command that supplies it", global.ErrMalformed)
		}
		return content, err
	}
}

func readBounded(path string) ([]byte, error) {
	file, err := openSecret(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	content, err := io.ReadAll(io.LimitReader(file, maxKeyFile+1))
	if len(content) > maxKeyFile {
		return nil, fmt.Errorf("%w: too long, want at most %d bytes", global.ErrMalformed, maxKeyFile)
	}
	return content, err
}
