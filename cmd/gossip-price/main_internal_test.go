package main

import (
	"os"
	"testing"
)

// asProgram is the environment variable that makes the test binary run main, which saves a build.
const asProgram = "CMD_TEST_AS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) != "" {
		main()
	}
	os.Exit(m.Run())
}
