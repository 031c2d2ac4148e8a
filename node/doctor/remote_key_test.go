package doctor_test

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/health"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/test/kmstest"
	"github.com/gossip-price/gossip-price/test/skip"
)

func TestDoctorOpensRemoteKey(t *testing.T) { //nolint:paralleltest // sets the environment
	remote := kmstest.Google(t)
	remote.Setenv(t)
	key, err := nodekey.Open(t.Context(), remote.Location, nodekey.Patient)
	if err != nil {
		t.Fatal(err)
	}
	cfg := validConfig(t)
	cfg.PrivateKey, cfg.RemoteKey, cfg.Signers[0] = signing.Key{}, remote.Location, key.Address()
	cfg.BootstrapAddr = []peer.AddrInfo{bootstrap(t, key.Address())}
	checks := run(t, cfg)
	for name, want := range map[string]string{
		"key": "from " + remote.Location, "membership": "is a member", "bootstrap": "1 of 1 bootstrap nodes accepted",
	} {
		if c := checks[name]; c.State != health.OK || !strings.Contains(c.Detail, want) {
			t.Errorf("got %+v, want %s to pass with %q", c, name, want)
		}
	}

	cfg.RemoteKey = "command:///missing" // must not pass as a key file that the node will generate
	c := run(t, cfg)["key"]
	if c.State != failing || !strings.Contains(c.Detail, "open command:///missing") || !strings.Contains(c.Remedy, "GP_REMOTEKEY") {
		t.Errorf("got %+v, want a failure with the location and advice on GP_REMOTEKEY", c)
	}
}

func TestRunningNodeIsRecognizedWhileItsSignerIsDown(t *testing.T) {
	t.Parallel()
	const ours = "command:///key10"
	signer := health.JudgeOne("signer", health.Snapshot{Signer: health.Signer{Location: ours, Err: errors.New("down")}})
	signer.Detail = "any words, even command:///other"
	cfg := validConfig(t)
	cfg.PrivateKey, cfg.BootstrapAddr = signing.Key{}, nil
	response := map[string]any{"self": cfg.Signers[0], "checks": []health.Check{signer}}
	cfg.APIAddr = strings.TrimPrefix(serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(response)
	})), "http://")
	for location, want := range map[string]string{
		ours:               "is not ready: signer",
		"command:///key1":  "no node is running",
		"command:///other": "no node is running",
	} {
		cfg.RemoteKey = location
		if c := run(t, cfg)["node"]; !strings.Contains(c.Detail, want) {
			t.Errorf("%s: got %q, want %q", location, c.Detail, want)
		}
	}
}

//nolint:paralleltest // sets environment variables
func TestSlowKeyOpensButFailsDoctor(t *testing.T) {
	skip.UnlessSlow(t)
	remote := kmstest.AWS(t)
	remote.Setenv(t)
	remote.SetDelay(2100 * time.Millisecond)
	if _, err := nodekey.Open(t.Context(), remote.Location, nodekey.Patient); err != nil {
		t.Errorf("OpenRemoteKey: got %v, want the key, because its caller may not be a node", err)
	}
	cfg := validConfig(t)
	cfg.PrivateKey, cfg.RemoteKey, cfg.BootstrapAddr = signing.Key{}, remote.Location, nil
	if c := run(t, cfg)["key"]; c.State != failing || !strings.Contains(c.Detail, "a node waits only") {
		t.Errorf("got %+v, want a failure that names the node's timeout", c)
	}
}
