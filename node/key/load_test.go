package key_test

import (
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/config"
	nodekey "github.com/gossip-price/gossip-price/node/key"
)

func TestNoKeyIsGeneratedWithAPassword(t *testing.T) {
	t.Parallel()
	cfg := config.Config{DataDir: t.TempDir(), KeyPasswordFile: "password.txt"}
	_, err := nodekey.Load(t.Context(), cfg, slog.New(slog.DiscardHandler))
	files, _ := os.ReadDir(cfg.DataDir)
	if err == nil || !strings.Contains(err.Error(), "--password-file") || len(files) > 0 {
		t.Errorf("got error %v and files %v, want an error that names --password-file and no files", err, files)
	}
}
