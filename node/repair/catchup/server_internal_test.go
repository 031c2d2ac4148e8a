package catchup

import (
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/storetest"
)

const someRound = consensus.Round(1_763_800_200)

// Certificates signed under a smaller quorum, or under a roster with a member that has since left, are not served.
// Otherwise a peer would be offered certificates that it must reject, over and over for a day.
func TestSyncOmitsCertificatesOfIncompatibleRosters(t *testing.T) {
	t.Parallel()
	network := storetest.NewNetwork(t, "test", 5, 3)
	certificate := network.Certify(t, someRound, 1)
	newcomer := storetest.NewNetwork(t, "test", 1, 1).Roster[0]
	more := slices.SortedFunc(slices.Values(append([]signing.Address{newcomer}, network.Roster...)), signing.Address.Compare)
	want, err := network.NewWantByCertificates(someRound, someRound, func(func(consensus.Round, []price.Pair) bool) {})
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
		k := newKeeper(t, test.then)
		k.keep(t, certificate)
		s := &server{policy: network.Policy, journal: k.journal, keeper: k}
		s.policy.Roster, s.policy.Quorum = test.now.Roster, test.now.Quorum
		response, err := s.serveWant(t.Context(), "", want)
		found := new(wire.Found)
		if err == nil && len(response) > 0 {
			err = consensus.Decode(response, found, consensus.MaxFound)
		}
		if err != nil || len(found.GetReports()) != test.served {
			t.Errorf("%s: %d certificates, %v; want %d", name, len(found.GetReports()), err, test.served)
		}
	}
}

// A requester can't list the rounds between its own, and released nodes ignore them. Sending them all would repeat
// them every minute, and could crowd out the rounds that it requested.
func TestFoundEndsWithOneRoundOfAnotherInterval(t *testing.T) {
	t.Parallel()
	network := storetest.NewNetwork(t, "test", 5, 3)
	k := newKeeper(t, network.Term())
	requester := network.Policy
	requester.Interval = time.Minute
	first := requester.RoundAt(someRound.Start())
	for _, offset := range []consensus.Round{0, 20, 40, 60, 80, 100, 120, 140} {
		k.keep(t, network.Certify(t, first+offset, 1))
	}
	request, err := requester.NewWantByCertificates(first, first+60, func(func(consensus.Round, []price.Pair) bool) {})
	if err != nil {
		t.Fatal(err)
	}
	response, err := (&server{policy: network.Policy, journal: k.journal, keeper: k}).serveWant(t.Context(), "", request)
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
