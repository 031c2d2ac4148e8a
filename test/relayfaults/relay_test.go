//go:build slow

package relayfaults_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/test/cluster"
)

const heartbeat = 20 * time.Second

// relay is a gossip-price relay process, observed from outside as an operator would.
type relay struct {
	url     string
	logFile string
	started time.Time
}

func (tr *trial) startRelay(program string) *relay {
	t := tr.t
	dir := t.TempDir()
	key := fmt.Appendf(nil, "%x\n", crypto.FromECDSA(tr.payer.key))
	must(t, os.WriteFile(filepath.Join(dir, "relay.key"), key, 0o600))
	address := fmt.Sprint("127.0.0.1:", freePort(t))
	logFile := startProgram(t, program, []string{
		"GP_DATADIR=" + dir,
		"GP_APIADDR=" + address,
		"GP_LOGFORMAT=json",
		"GP_PAIRS=" + strings.Join(tr.pairs(), ","),
		"GP_RELAYNODES=" + tr.startNodeProxy(),
		"GP_RELAYRPC=" + tr.startRPC(),
		"GP_RELAYCONTRACT=" + tr.contract.address.Hex(),
		"GP_RELAYTHRESHOLD=0.01%",
		"GP_RELAYHEARTBEAT=" + heartbeat.String(),
		"GP_RELAYMAXFEE=50",
		"GP_RELAYMAXSPEND=1",
	}, "relay")
	r := &relay{url: "http://" + address, logFile: logFile}
	cluster.Eventually(t, longestWait, "the relay listens", func() bool {
		_, err := r.status(t, "/healthz")
		return err == nil
	})
	r.started = time.Now()
	return r
}

func (r *relay) status(t *testing.T, path string) (int, error) {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, r.url+path, http.NoBody)
	must(t, err)
	client := http.Client{Timeout: longestWait}
	response, err := client.Do(request)
	if err != nil {
		return 0, err
	}
	return response.StatusCode, response.Body.Close()
}

func (r *relay) isReady(t *testing.T) bool {
	status, err := r.status(t, "/readyz")
	must(t, err)
	if status != http.StatusOK && status != http.StatusServiceUnavailable {
		t.Fatalf("/readyz = %d, want 200 or 503", status)
	}
	return status == http.StatusOK
}

// warnings returns the warnings and errors that the relay has logged since the given time.
func (r *relay) warnings(t *testing.T, since time.Time) (texts []string) {
	content, err := os.ReadFile(r.logFile)
	must(t, err)
	for line := range strings.Lines(string(content)) {
		var entry struct {
			Time                      time.Time
			Level, Msg, Reason, Error string
		}
		err := json.Unmarshal([]byte(line), &entry) // the last line may be incomplete
		if err != nil || entry.Time.Before(since) || entry.Level != "WARN" && entry.Level != "ERROR" {
			continue
		}
		texts = append(texts, strings.TrimSuffix(entry.Msg+": "+cmp.Or(entry.Reason, entry.Error), ": "))
	}
	return texts
}
