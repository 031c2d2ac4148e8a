package inspect

import (
	"regexp"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/node/status/members"
)

func TestMembersAreListedByName(t *testing.T) {
	t.Parallel()
	network := &health.Network{Network: members.Network{Names: roster.Names{}}}
	var attempt history.Attempt
	for i, name := range []string{"node10", "zeta", "node2", "alpha"} {
		address := signing.Address{byte(i + 1)}
		network.Names[address] = name
		network.Members = append(network.Members, members.Member{Address: address})
		attempt.Observations = append(attempt.Observations, history.Observation{Observer: address})
	}
	var table, absent, observers strings.Builder
	(&status{Network: network}).writeMembers(&table)
	writeAbsent(&absent, &history.Round{}, network)
	explainAttempt(&observers, &history.Round{}, &attempt, nil, network.Names)
	want := regexp.MustCompile(`(?s)alpha.*node2.*node10.*zeta`)
	for _, got := range []string{table.String(), absent.String(), observers.String()} {
		if !want.MatchString(got) {
			t.Errorf("got:\n%s\nwant a match for %s", got, want)
		}
	}
	if got := network.Names[network.Members[0].Address]; got != "node10" {
		t.Errorf("the first member in the JSON is %s, want node10 as the node sent it", got)
	}
}
