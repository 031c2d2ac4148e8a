package node

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// Certificates signed under a smaller quorum, or under a roster with a member that has since left, are not served.
// Otherwise a peer would be offered certificates that it must reject, over and over for a day.
func TestSyncOmitsCertificatesOfIncompatibleRosters(t *testing.T) {
	t.Parallel()
	network := storetest.NewNetwork(t, "write", 5, 3)
	certificate := network.Certify(t, writeRound, 1)
	newcomer := storetest.NewNetwork(t, "write", 1, 1).Roster[0]
	more := slices.SortedFunc(slices.Values(append([]signing.Address{newcomer}, network.Roster...)), signing.Address.Compare)
	want, err := network.NewWantByCertificates(writeRound, writeRound, func(func(consensus.Round, []price.Pair) bool) {})
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		then, now store.Term
		served    int
	}{
		"unchanged":        {network.Term(), network.Term(), 1},
		"member added":     {network.Term(), store.Term{Roster: more, Quorum: 3}, 1},
		"member removed":   {store.Term{Roster: more, Quorum: 3}, network.Term(), 0},
		"a smaller quorum": {network.Term(), store.Term{Roster: network.Roster, Quorum: 2}, 1},
		"a larger quorum":  {network.Term(), store.Term{Roster: network.Roster, Quorum: 4}, 0},
		"now open":         {network.Term(), store.Term{Quorum: 3}, 1},
		"open until now":   {store.Term{Quorum: 3}, network.Term(), 0},
	} {
		journal, err := store.OpenJournal(t.Context(), filepath.Join(t.TempDir(), "j.db"), "write", slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		termOf := func(consensus.Round) store.Term { return test.then }
		_, err = journal.KeepByRound(t.Context(), termOf, []*consensus.Certificate{certificate})
		if err != nil {
			t.Fatal(err)
		}
		s := &syncServer{policy: network.Policy, journal: journal}
		s.policy.Roster, s.policy.Quorum = test.now.Roster, test.now.Quorum
		response, err := s.serveWant(t.Context(), "", want)
		found := new(wire.Found)
		if err == nil && len(response) > 0 {
			err = consensus.Decode(response, found, consensus.MaxFound)
		}
		if err != nil || len(found.GetReports()) != test.served {
			t.Errorf("%s: %d certificates, %v; want %d", name, len(found.GetReports()), err, test.served)
		}
		_ = journal.Close()
	}
}

// A machine starts with a clock that is 9 h ahead, and the node fetches what it missed. Then NTP sets the
// clock right. The price must not wait for those 9 h.
func TestFetchedPriceIsDueAfterClockIsSetBack(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	k := newTestKeeper(t, network)
	now := writeRound.Start().Add(time.Hour)
	report, err := network.Certify(t, writeRound, 1).Encode()
	if err != nil {
		t.Fatal(err)
	}
	s := &syncer{identity: testIdentity(t, network), engine: k.engine}
	s.now = func() time.Time { return now.Add(9 * time.Hour) }
	missed, err := s.verifyFound(encodeFound([][]byte{report}), writeRound, writeRound)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := k.keepFetched(t.Context(), missed); err != nil {
		t.Fatal(err)
	}
	if due, err := k.journal.DuePrices(t.Context(), now, 0, 1); err != nil || len(due) != 1 {
		t.Errorf("DuePrices returned %d certificates, %v; want 1", len(due), err)
	}
}

// A requester can't list the rounds between its own, and released nodes ignore them. Sending them all would repeat
// them every minute, and could crowd out the rounds that it requested.
func TestFoundEndsWithOneRoundOfAnotherInterval(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	k := newTestKeeper(t, network)
	requester := network.Policy
	requester.Interval = time.Minute
	first := requester.RoundAt(writeRound.Start())
	for _, offset := range []consensus.Round{0, 20, 40, 60, 80, 100, 120, 140} {
		if _, err := k.keepFetched(t.Context(), []*consensus.Certificate{network.Certify(t, first+offset, 1)}); err != nil {
			t.Fatal(err)
		}
	}
	request, err := requester.NewWantByCertificates(first, first+60, func(func(consensus.Round, []price.Pair) bool) {})
	if err != nil {
		t.Fatal(err)
	}
	response, err := (&syncServer{policy: network.Policy, journal: k.journal}).serveWant(t.Context(), "", request)
	if err != nil {
		t.Fatal(err)
	}
	found := new(wire.Found)
	if err := consensus.Decode(response, found, consensus.MaxFound); err != nil {
		t.Fatal(err)
	}
	var got []uint64
	for _, report := range found.GetReports() {
		got = append(got, report.GetObservations()[0].GetRound()-uint64(first))
	}
	if want := []uint64{0, 60, 100}; !slices.Equal(got, want) {
		t.Errorf("got rounds at %v s, want %v", got, want)
	}
}

// Catch-ups must neither pile up behind a slow peer nor delay a shutdown.
func TestWaitForBusyPeerIsBounded(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		busyFor, stopAfter, wantWait time.Duration
		want                         bool
	}{
		"short request": {busyFor: 950 * time.Millisecond, stopAfter: time.Hour, wantWait: time.Second, want: true},
		"slow peer":     {busyFor: time.Hour, stopAfter: time.Hour, wantWait: busyPatience},
		"shutdown":      {busyFor: time.Hour, stopAfter: time.Second, wantWait: time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), test.stopAfter)
				defer cancel()
				s, began := new(syncer), time.Now()
				s.reserve("peer")
				response := time.AfterFunc(test.busyFor, func() { s.release("peer") })
				defer response.Stop()

				got := s.reserveWhenFree(ctx, "peer")
				if waited := time.Since(began); got != test.want || waited != test.wantWait {
					t.Errorf("got %t after %v, want %t after %v", got, waited, test.want, test.wantWait)
				}
			})
		})
	}
}

// A truncated response has nothing new if another peer delivers its certificates first. The catch-up must still fetch
// the rest, because its success makes answers final.
func TestOvertakenCatchUpFetchesTheRest(t *testing.T) {
	t.Parallel()
	network := writeNetwork(t)
	k := newTestKeeper(t, network)
	next := network.RoundAt(writeRound.Start().Add(network.Interval))
	responses := make(chan *consensus.Certificate, 2)
	responses <- network.Certify(t, writeRound, 1)
	responses <- network.Certify(t, next, 1)
	close(responses)
	service := syncService(network.Policy, k.journal)
	service.Handler = func(ctx context.Context, _ peer.ID, _ []byte) ([]byte, error) {
		c, ok := <-responses
		if !ok {
			return nil, nil
		}
		if c.Round == writeRound { // the faster peer
			if _, err := k.keepFetched(ctx, []*consensus.Certificate{c}); err != nil {
				return nil, err
			}
		}
		report, err := c.Encode()
		return encodeFound([][]byte{report}), err
	}
	own, slow := loopbackLink(t, network, service), loopbackLink(t, network, service).host
	if err := own.host.Connect(t.Context(), peer.AddrInfo{ID: slow.ID(), Addrs: slow.Addrs()}); err != nil {
		t.Fatal(err)
	}
	self := testIdentity(t, network)
	self.now = next.Start
	s := newSyncer(self, memory{engine: k.engine, metrics: newMetrics(self, nil)}, own, k.journal, k.keeper)

	if fetched, ok := s.fetchRange(t.Context(), slow.ID(), writeRound, next); fetched != 1 || !ok {
		t.Errorf("got %d new certificates and success %t, want 1 and true", fetched, ok)
	}
}

// loopbackLink starts a host that has one service.
func loopbackLink(t *testing.T, network *storetest.Network, service gossip.ServeConfig) *link {
	t.Helper()
	self := testIdentity(t, network)
	self.policy.Roster = nil // admit any peer
	self.cfg.Network = network.Network
	self.cfg.ConnectionAddr = []multiaddr.Multiaddr{multiaddr.StringCast("/ip4/127.0.0.1/tcp/0")}
	l, err := joinNetwork(self, Parts{}, new(closer), gossip.Config{Static: true, Serve: []gossip.ServeConfig{service}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = l.network.Close(), l.host.Close() })
	return l
}
