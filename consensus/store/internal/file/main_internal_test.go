package file

import (
	"context"
	"fmt"
	"os"
	"testing"

	"go.uber.org/goleak"
)

// upgrader is the environment variable that makes the test binary upgrade the given file and exit.
const upgrader = "FILE_TEST_UPGRADER"

func TestMain(m *testing.M) {
	if path := os.Getenv(upgrader); path != "" {
		fmt.Println("begin")
		db, err := Open(context.Background(), path, slow())
		if err == nil {
			err = db.Close()
		}
		fmt.Println("end", err)
		os.Exit(0)
	}
	goleak.VerifyTestMain(m)
}
