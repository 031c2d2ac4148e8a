package health_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/node/status/members"
	"github.com/gossip-price/gossip-price/node/status/sources"
	"github.com/gossip-price/gossip-price/test/message"
)

// TestAdviceMatchesCause checks that a result carries the advice for its own cause, and not for the check's
// other causes.
func TestAdviceMatchesCause(t *testing.T) {
	t.Parallel()
	type snapshot = health.Report
	source := func(state sources.State) func(*snapshot) {
		state.Source = "kraken"
		return func(s *snapshot) { s.Sources[1] = state }
	}
	responses := func(sources ...price.SourcePrice) func(*snapshot) {
		return func(s *snapshot) {
			quotes := []price.Quote{{Pair: "BTC-USD", Sources: sources}}
			s.Source = health.SourceOf(&s.Policy, now(), s.Policy.Pairs, quotes, nil)
		}
	}
	quoted := func(name, text string) price.SourcePrice {
		p, err := price.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		return price.SourcePrice{Source: name, Price: p}
	}
	coinbase := quoted("coinbase", "3000")

	// Each check maps a fragment of advice to the only cause that may produce it.
	for check, causes := range map[string]map[string]func(*snapshot){
		"peers": {
			"gossip-price doctor": func(s *snapshot) { s.Peers = 0 },
			"duplicate_key check": func(s *snapshot) {
				s.Peers = 0
				problem(health.DuplicateKey, 0, 0)(s)
			},
			"protocol versions": func(s *snapshot) {
				s.Peers = 0
				problem(health.Protocol, 0, 1)(s)
			},
		},
		"quorum_possible": {
			"offline members":  func(s *snapshot) { s.Network.Members = []members.Member{{Alive: true}, {}} },
			"Start more nodes": func(s *snapshot) { s.Network.Members = s.Network.Members[:1] },
		},
		"own_prices": {
			"too late":  func(s *snapshot) { s.Own = history.Own{Rounds: 16, Missing: 9} },
			"disagrees": func(s *snapshot) { s.Network.OwnOutliers = s.Policy.Pairs },
		},
		"clock": {
			"past the limit": offset(3 * time.Second),
			"clock is wrong": offset(time.Hour),
		},
		"price": {
			"kraken, and its settings":  responses(coinbase, price.SourcePrice{Source: "kraken", Err: errors.New("403")}),
			"that list BTC-USD":         responses(coinbase, price.SourcePrice{Source: "kraken", Err: price.ErrNoSuchPair}),
			"many pairs in one request": responses(coinbase, price.SourcePrice{Source: "kraken", Err: price.ErrNotAsked}),
			"GP_MEDIANTOLERANCE":        responses(coinbase, quoted("kraken", "4000")),
		},
		"sources": {
			"fewer sources":    source(sources.State{Rounds: 9, Distance: 30_000, Problem: "no price for BTC-USD", Missing: true}),
			"sources disagree": source(sources.State{Rounds: 3, Distance: 30_000, Problem: "ETH-USD is 3% away"}),
			"stale":            source(sources.State{Frozen: "unchanged"}),
		},
		"live_prices": {
			"GP_PRICEURL":   func(s *snapshot) { s.Source.Recorded = true },
			"--prices live": func(s *snapshot) { s.Source.Recorded, s.Policy.Network = true, "devnet" },
		},
		"journal": {
			"disk is full": func(s *snapshot) { s.Journal, s.Machine.Free = syscall.ENOSPC, 0 },
			"dmesg":        func(s *snapshot) { s.Journal = syscall.EIO },
		},
		"store": {
			"reachable":      func(s *snapshot) { s.Store = &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED} },
			"locks":          func(s *snapshot) { s.Store = fmt.Errorf("insert: %w", context.DeadlineExceeded) },
			"database owner": func(s *snapshot) { s.Store = fmt.Errorf("query: %w", global.ErrSchema) },
			"server's log":   func(s *snapshot) { s.Store = errors.New("permission denied") },
			"every hour":     func(s *snapshot) { s.Backlog.Refused = 1 },
		},
		"rows": {
			"then delete":  func(s *snapshot) { s.FalseRows = []string{"0x12"} },
			"Don't delete": func(s *snapshot) { s.Unreadable = []string{"0x34"} },
			"but keep":     func(s *snapshot) { s.FalseRows, s.Unreadable = []string{"0x12"}, []string{"0x34"} },
		},
		"backlog": {
			"database's load": func(s *snapshot) { s.Backlog.Due = now().Add(-time.Hour) },
			"latest roster": func(s *snapshot) {
				s.Backlog.Due, s.Network.Roster.Outvoted = now().Add(-time.Hour), true
				problem(health.OtherRoster, 0, 0)(s)
			},
			"store check":  func(s *snapshot) { s.Backlog.Due, s.Store = now().Add(-time.Hour), syscall.EIO },
			"outbox check": func(s *snapshot) { s.Backlog.Due, s.Outbox = now().Add(-time.Hour), syscall.EIO },
		},
		"disk": {
			"Free up":    func(s *snapshot) { s.Machine.Free = 0 },
			"responding": func(s *snapshot) { s.Machine.FreeErr = syscall.EIO },
		},
		"key_file": {
			"leaked":  func(s *snapshot) { s.Machine.KeyErr = signing.ErrExposed },
			"Restore": func(s *snapshot) { s.Machine.KeyErr = fs.ErrNotExist },
		},
		"database_role": {
			"can't store": func(s *snapshot) { s.Machine.Missing = []string{"INSERT"} },
			"attacker":    func(s *snapshot) { s.Machine.Excess = []string{"DELETE"} },
		},
		"quorum_size": {
			"GP_MINIMUMSIGNERCOUNT=3": func(s *snapshot) { s.Policy.Quorum = 2 },
		},
		"roster": {
			"last valid roster": func(s *snapshot) { s.RosterErr = errors.New("line 3") },
			"file on this node": problem(health.OtherRoster, 0, 0),
			"listed members":    problem(health.OtherRoster, 0, 1),
		},
		"versions_agree": {
			"incomplete":        problem(health.Version, time.Hour, 1),
			"protocol versions": problem(health.Protocol, 0, 1),
		},
	} {
		for want, cause := range causes {
			s := healthyNode()
			cause(&s)
			c := s.Check(check)
			for fragment := range causes {
				if got := strings.Contains(c.Meaning+" "+c.Remedy, fragment); got != (fragment == want) {
					t.Errorf("cause %q: advice contains %q = %t, want %t: %+v", want, fragment, got, fragment == want, c)
				}
			}
		}
	}
}

// A source that is down also uses up its requests, and its remaining pairs are then not queried.
func TestFewerPairsAreAdvisedOnlyIfTheSourceResponds(t *testing.T) {
	t.Parallel()
	one, _ := price.Parse("1")
	refused := price.SourcePrice{Err: errors.New("connection refused")}
	for name, test := range map[string]struct {
		other price.SourcePrice
		want  string
	}{
		"down":         {refused, "Check this machine's access to kraken"},
		"one price":    {price.SourcePrice{Price: one}, "Reduce GP_PAIRS"},
		"one halt":     {price.SourcePrice{Err: price.ErrHalted}, "Reduce GP_PAIRS"},
		"one unlisted": {price.SourcePrice{Err: price.ErrNoSuchPair}, "Reduce GP_PAIRS"},
	} {
		pairs := []price.Pair{"A-USD", "B-USD", "C-USD"}
		var quotes []price.Quote
		for i, response := range []price.SourcePrice{{Err: price.ErrNotAsked}, refused, test.other} {
			response.Source = "kraken"
			quotes = append(quotes, price.Quote{Pair: pairs[i], Price: response.Price, Sources: []price.SourcePrice{response}})
		}
		s := healthyNode()
		s.Source = health.SourceOf(&s.Policy, s.Now, pairs, quotes, nil)
		if got := s.Check("price").Remedy; !strings.HasPrefix(got, test.want) || strings.Contains(got, ". ") {
			t.Errorf("%s: got remedy %q, want one sentence that starts with %q", name, got, test.want)
		}
	}
}

// Cloud machines that dial the bootstrap node's public address connect to it, but can't discover each other.
func TestNodeWithoutPeersNamesTheExternalAddress(t *testing.T) {
	t.Parallel()
	s := healthyNode()
	s.Peers = 0
	if c := s.Check("peers"); !strings.Contains(c.Remedy, "GP_EXTERNALADDR") {
		t.Errorf("got the remedy %q, want it to name GP_EXTERNALADDR", c.Remedy)
	}
}

// notQueriedError is the error of a source that is never queried for a pair.
type notQueriedError struct{}

func (notQueriedError) Error() string  { return "not queried for USD markets" }
func (notQueriedError) Unwrap() error  { return price.ErrNoSuchPair }
func (notQueriedError) Remedy() string { return "Write kraken:USD." }

func TestSourceThatIsNotQueriedGetsBothRemedies(t *testing.T) {
	t.Parallel()
	s := healthyNode()
	quote := price.Quote{Pair: s.Policy.Pairs[0], Sources: []price.SourcePrice{{Source: "kraken", Err: notQueriedError{}}}}
	s.Source = health.SourceOf(&s.Policy, s.Now, s.Policy.Pairs, []price.Quote{quote}, nil)
	c := s.Check("price")
	if want := "not queried…kraken:USD…sources that list"; !message.Mentions(c.Detail+" "+c.Remedy, want) {
		t.Errorf("got %+v, want it to mention %q", c, want)
	}
}
