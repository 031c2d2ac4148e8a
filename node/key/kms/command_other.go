//go:build !unix

package kms

import "os/exec"

// killGroupOnCancel does nothing without process groups, so cancellation kills only the program itself.
func killGroupOnCancel(*exec.Cmd) {}
