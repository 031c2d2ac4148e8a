//go:build unix

package kms

import (
	"os/exec"
	"syscall"
)

// killGroupOnCancel makes cancellation kill the program's children too. In a script, it is a child that hangs.
func killGroupOnCancel(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}
