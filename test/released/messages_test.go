package released_test

import (
	"encoding/json"
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/membership"
	"github.com/gossip-price/gossip-price/test/cluster"
)

// The test replays the messages that released nodes exchanged. The current engine must accept every kind, and build
// certificates from them.
func TestEngineAcceptsReleasedMessages(t *testing.T) {
	t.Parallel()
	var list []message
	if err := json.Unmarshal(latest.read(t, "messages.json"), &list); err != nil {
		t.Fatal(err)
	}
	settings := latest.nodeSettings(t)
	quorum, _ := strconv.Atoi(setting(t, settings, "GP_MINIMUMSIGNERCOUNT"))
	interval, err := time.ParseDuration(setting(t, settings, "GP_FETCHPRICEINTERVAL"))
	if err != nil {
		t.Fatal(err)
	}
	policy := consensus.Policy{
		Network: cluster.Network, Pairs: []price.Pair{recordedPair}, Interval: interval, Quorum: quorum, Roster: roster(t, settings),
		MaxDeviation: 10_000, ClockSkew: 5 * time.Second,
	}
	key, err := signing.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	engine := consensus.NewEngine(policy, key)
	others := membership.New(policy, key.Address())
	accepted := map[string]int{}
	certificates := 0
	for _, m := range list {
		var err error
		switch m.Kind {
		case "observations":
			err = engine.ReceiveObservation(m.Time, m.Data)
		case "reports":
			err = engine.ReceiveReport(m.Time, m.Data)
		case "attestations":
			err = engine.ReceiveAttestation(m.Time, m.Data)
		case "heartbeats":
			err = others.Receive(m.Time, m.Data)
		case "want":
			_, err = consensus.ReadWant(m.Data)
		case "found":
			err = receiveFound(engine, m)
		}
		if errors.Is(err, consensus.ErrRejected) {
			t.Errorf("a released message of kind %s was rejected: %v", m.Kind, err)
		}
		if err == nil {
			accepted[m.Kind]++
		}
		step, err := engine.Step(m.Time, false)
		if err != nil {
			t.Error(err)
		}
		certificates += len(step.Certificates)
	}
	if certificates < 2 {
		t.Errorf("got %d certificates, want at least 2", certificates)
	}
	for kind, least := range map[string]int{
		"observations": 8, "reports": 2, "attestations": 2, "heartbeats": 4, "want": 1, "found": 1,
	} {
		if accepted[kind] < least {
			t.Errorf("accepted %d %s, want at least %d", accepted[kind], kind, least)
		}
	}
}

func receiveFound(engine *consensus.Engine, m message) error {
	found := new(wire.Found)
	err := consensus.Decode(m.Data, found, consensus.MaxFound)
	for _, report := range found.GetReports() {
		_, certificateErr := engine.ReceiveCertificate(m.Time, report)
		err = errors.Join(err, certificateErr)
	}
	return err
}
