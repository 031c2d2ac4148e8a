package kms

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// command is the path of a program that uses the key.
type command string

func openCommand(path string) (Backend, error) {
	found, err := exec.LookPath(path)
	if err != nil {
		return nil, failure("find the signing program", err,
			"name an executable file without arguments, such as command:///usr/local/bin/hsm-sign")
	}
	return command(found), nil
}

func (c command) PublicKey(ctx context.Context) ([]byte, error) { return c.run(ctx, "public-key", nil) }

func (c command) Sign(ctx context.Context, digest [32]byte) ([]byte, error) {
	return c.run(ctx, "sign", digest[:])
}

func (c command) run(ctx context.Context, action string, input []byte) ([]byte, error) {
	var stdout limitedBuffer
	var stderr tailBuffer
	cmd := exec.CommandContext(ctx, string(c), action)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(input), &stdout, &stderr
	// The node's settings include passwords.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "GP_") })
	cmd.WaitDelay = 250 * time.Millisecond // a process that the program started may keep the pipes open
	killGroupOnCancel(cmd)
	err := cmd.Run()
	switch {
	case len(stdout) > maxOutput:
		err = fmt.Errorf("it printed more than %d bytes", maxOutput)
	case err != nil && !errors.Is(err, exec.ErrWaitDelay):
		err = cmp.Or(ctx.Err(), err)
	case len(stdout) == 0:
		err = errors.New("it printed nothing")
	default:
		return stdout, nil
	}
	if text := oneLine(string(stderr)); text != "" {
		err = fmt.Errorf("%w (stderr: %s)", err, text)
	}
	return nil, fmt.Errorf("run %s %s: %w", c, action, err)
}

// limitedBuffer fails once it holds more than maxOutput bytes, which closes the program's pipe.
type limitedBuffer []byte

func (b *limitedBuffer) Write(p []byte) (int, error) {
	if *b = append(*b, p...); len(*b) > maxOutput {
		return len(p), bytes.ErrTooLarge
	}
	return len(p), nil
}

// tailBuffer keeps the end of what is written to it, where programs put the reason for a failure.
type tailBuffer []byte

func (b *tailBuffer) Write(p []byte) (int, error) {
	*b = append(*b, p...)
	*b = (*b)[max(0, len(*b)-300):]
	return len(p), nil
}
