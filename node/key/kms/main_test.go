package kms_test

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// TestMain also serves as the signing program of the command tests, if KMSTEST_PROGRAM names a behavior.
func TestMain(m *testing.M) {
	switch os.Getenv("KMSTEST_PROGRAM") {
	case "":
		goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/syndtr/goleveldb/leveldb.(*DB).mpoolDrain"))
	case "echo":
		input, _ := io.ReadAll(os.Stdin)
		fmt.Fprintln(os.Stderr, "a warning")
		fmt.Printf("%q %x %q %q", os.Args[1:], input, os.Getenv("GP_PASSWORD"), os.Getenv("PKCS11_TOKEN"))
	case "fail":
		fmt.Fprint(os.Stderr, strings.Repeat("noise\n", 100_000), "\x1b\xfflogin failed\r\n\nAborting.\n")
		os.Exit(3)
	case "flood":
		for {
			os.Stdout.Write(bytes.Repeat([]byte("x"), 4096))
		}
	case "silent":
	case "hang":
		startChild()
		<-time.After(time.Minute)
	case "detach":
		startChild()
		fmt.Print("signature")
	case "child":
		holdConnection()
	}
}

// startChild starts a process that keeps the program's output open.
func startChild() {
	child := &exec.Cmd{
		Path: os.Args[0], Env: append(os.Environ(), "KMSTEST_PROGRAM=child"), Stdout: os.Stdout, Stderr: os.Stderr,
	}
	if err := child.Start(); err != nil {
		panic(err)
	}
}
