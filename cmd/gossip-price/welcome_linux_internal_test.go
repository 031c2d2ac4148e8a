package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/gossip-price/gossip-price/test/skip"
)

// The program is started from a shell on a pseudo-terminal. The user has no home directory, so a node exits with a
// configuration error before it listens or contacts an exchange.
func TestWelcomeAppearsOnlyInInteractiveUse(t *testing.T) {
	t.Parallel()
	const welcome, node = "No node was started", "this user has no home"
	for line, want := range map[string]struct {
		text string
		code int
	}{
		`"$0"`:                               {welcome, exitUsage},
		`set -m; "$0"; exit $?`:              {welcome, exitUsage}, // as an interactive shell does
		`PGP_HOME=x GPG_TTY=GP_ "$0"`:        {welcome, exitUsage},
		`SYSTEMD_EXEC_PID=1 "$0"`:            {welcome, exitUsage}, // inherited from the desktop
		`"$0" version`:                       {"gossip-price ", 0},
		`GP_LOGLEVEL=info "$0"`:              {node, exitFailure},
		`GP_LOGLEVEL= "$0"`:                  {node, exitFailure},
		`GP_MISSPELT=1 "$0"`:                 {node, exitFailure},
		`"$0" | cat`:                         {node, 0},
		`: | "$0"`:                           {node, exitFailure},
		`"$0" </dev/null`:                    {node, exitFailure},
		`"$0" >/dev/null`:                    {node, exitFailure},
		`"$0" 2>log; cat log; rm log`:        {node, 0},
		`nohup "$0"; cat nohup.out; rm *out`: {node, 0},
		`"$0" & wait $!`:                     {node, exitFailure},
		`set -m; "$0" & wait $!`:             {node, exitFailure},
		`setsid -w "$0"`:                     {node, exitFailure},
		`SYSTEMD_EXEC_PID=$$ exec "$0"`:      {node, exitFailure}, // a unit with StandardInput=tty
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			screen, code := runOnTerminal(t, dir, line)
			isMixed := strings.Contains(screen, welcome) != (want.text == welcome) ||
				strings.Contains(screen, node) != (want.text == node)
			if code != want.code || !strings.Contains(screen, want.text) || isMixed {
				t.Errorf("exit code %d, want %d and %q:\n%s", code, want.code, want.text, screen)
			}
			if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
				t.Errorf("the directory contains %v (error: %v), want it empty", files, err)
			}
		})
	}
}

func TestWelcomeSaysHowToStart(t *testing.T) {
	t.Parallel()
	screen, _ := runOnTerminal(t, t.TempDir(), `"$0"`)
	for _, want := range []string{"Usage:", "verify", " devnet\r\n", " org new NAME", "GP_LOGLEVEL=info "} {
		if !strings.Contains(screen, want) {
			t.Errorf("want %q in:\n%s", want, screen)
		}
	}
}

// runOnTerminal runs a shell line in which $0 is the program. It returns the screen and the exit code.
func runOnTerminal(t *testing.T, dir, line string) (screen string, code int) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	master, terminal := openTerminal(t)
	shell := exec.CommandContext(ctx, "sh", "-c", line, self)
	shell.Dir = dir
	shell.Env = []string{asProgram + "=1", "PATH=" + os.Getenv("PATH"), "GOCOVERDIR=" + t.TempDir()}
	shell.Stdin, shell.Stdout, shell.Stderr = terminal, terminal, terminal
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := shell.Start(); err != nil {
		t.Fatal(err)
	}
	_ = terminal.Close()
	text, _ := io.ReadAll(master) // ends with EIO when the last process has closed the terminal
	_ = shell.Wait()
	return string(text), shell.ProcessState.ExitCode()
}

// openTerminal returns both ends of a new pseudo-terminal.
func openTerminal(t *testing.T) (master, terminal *os.File) {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		skip.Unavailablef(t, "this machine has no pseudo-terminals: %v", err)
	}
	t.Cleanup(func() { _ = master.Close() })
	if err := unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetUint32(int(master.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	terminal, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	return master, terminal
}
