package relay

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/skip"
)

func TestChecksTrackRosterFileChanges(t *testing.T) {
	t.Parallel()
	withEachContract(t, func(w *world) {
		r := w.start(func(o *Options) { o.SignersFile = filepath.Join(o.DataDir, "roster.txt") })
		expectAfter := func(d time.Duration, words ...string) {
			w.t.Helper()
			w.skip(d)
			expectContains(w.t, fmt.Sprint(r.Checks()), words...)
		}
		expectAfter(2*time.Second, "failing read roster")
		writeRoster(w.t, r.SignersFile, time.Now(), time.Hour, "3abcd")
		expectAfter(11*time.Second, "contract ok")
		writeRoster(w.t, r.SignersFile, time.Now(), time.Hour, "3abcd", "3bcde")
		expectAfter(11*time.Second, "contract warning from")
		expectAfter(time.Hour, "contract warning for the current round")
	})
}

func TestContractCheckAdvisesScheduleCall(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	node := newRosterNode(t)
	with(t, newContract, func(w *world) {
		date := time.Now().Add(time.Hour)
		node.serve(w, "3abcd", "3bcde")
		r := w.start(w.withRoster(time.Hour, "3abcd", "3bcde"), node.connect)
		call := fmt.Sprintf("], 3, %d) before %s", date.Unix(), date.UTC().Format(time.RFC3339))
		expectContains(w.t, fmt.Sprint(r.Checks()), "contract warning", "must send schedule([0x", call)
		w.govern("schedule", "3bcde", uint64(date.Unix()))
		w.skip(idleInterval)
		expectContains(w.t, fmt.Sprint(r.Checks()), "contract ok")
		w.skip(time.Hour)
		expectContains(w.t, fmt.Sprint(r.Checks()), "contract ok")
	})
}

func TestRosterWarningsLeaveRelayReady(t *testing.T) {
	t.Parallel()
	with(t, firstRelease, func(w *world) {
		r := w.startReady(w.withRoster(time.Hour, "3abcd", "2abc"))
		w.check(os.Remove(r.SignersFile))
		r.stayReady(11*time.Second + compareInterval)
		expectContains(w.t, fmt.Sprint(r.Checks()), "roster warning read roster", "contract warning from")
		if checks := w.start(w.secondPayer).Checks(); len(checks) != 3 {
			w.t.Errorf("checks without a roster = %v, want 3", checks)
		}
	})
}

func TestFirstReleaseCheckAdvisesConfigureCall(t *testing.T) {
	t.Parallel()
	start := time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC)
	for _, test := range []struct{ contract, network, want string }{
		{"3abcd", "3abcd 4abcde", ""},
		{"3abcd", "3abcd 4abcd", ""},
		{"4abcde", "3abcd", "configure([a,b,c,d], 3, 90) immediately."},
		{"4abcd", "4abcd 3abcd", "configure([a,b,c,d], 3, 90) before 01:00:00Z."},
		{"4abcde", "4abcde 3bcde", "configure([b,c,d,e], 3, 90) before 01:00:00Z."},
		{"4abcde", "5abcde 4abcde 3bcde", "configure([b,c,d,e], 3, 90) before 02:00:00Z."},
		{"4abcd", "4abcd 4bcde", "configure([b,c,d,e], 3, 90) before 01:00:00Z."},
		{"3abcd", "3abcd 4abcde 3bcde", "d,e], 3, 90) after the first round from 01:00:00Z and before 02:00:00Z."},
		{"3abcd", "3abcd 3bcde", "Split the change"},
		{"3abcd", "3abcd 3abcde", "Raise the quorum"},
		{"3abc", "3abc 2abc", "configure([a,b,c], 2, 90) before"},
	} {
		path := filepath.Join(t.TempDir(), "roster.txt")
		writeRoster(t, path, start, time.Hour, strings.Fields(test.network)...)
		file, err := roster.Open(path, 0, start)
		if err != nil {
			t.Fatal(err)
		}
		settings := v1Settings{Term: parseTerm(t, test.contract), maxAge: 90}
		check := settings.check(file.Current().Periods())
		advice := strings.ReplaceAll(check.Remedy, "2027-01-01T", "")
		for letter := range strings.SplitSeq("abcde", "") {
			advice = strings.ReplaceAll(advice, keysOf(t, letter)[0].Address().String(), letter)
		}
		if !strings.Contains(advice, test.want) || (check.State == health.OK) != (test.want == "") {
			t.Errorf("contract %s, network %s: state %s, advice %q, want %q",
				test.contract, test.network, check.State, advice, test.want)
		}
	}
}

// A key that leaves with the next round may be stolen, so the advice must not add it to the contract. How soon
// the next round starts depends on the network.
func TestAdviceDependsOnRoundLength(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		round, maxAge, removedIn time.Duration
		mayBeStolen              bool
	}{
		"hourly rounds":            {time.Hour, 61 * time.Minute, 30 * time.Minute, true},
		"short rounds":             {time.Minute, 2 * time.Minute, 5 * time.Minute, false},
		"short rounds, long pause": {time.Minute, 61 * time.Minute, 5 * time.Minute, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, newContract, func(w *world) {
				w.govern("configure", "3abc", uint32(test.maxAge/time.Second))
				r := w.start(w.withRoster(test.removedIn, "3abcd", "3abce"))
				round := time.Now().Truncate(test.round)
				r.give(w.rowAt(round.Add(-test.round), "3000", "abc"), w.rowAt(round, "3000", "abc"))
				if checks := fmt.Sprint(r.Checks()); strings.Contains(checks, "may be stolen") != test.mayBeStolen {
					w.t.Errorf("checks = %s, want a stolen-key warning: %t", checks, test.mayBeStolen)
				}
			})
		})
	}
}

func TestAllPairsRelayWarnsAboutUnknownPair(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		chosen := w.startReady()
		all := w.start(w.secondPayer, func(o *Options) { o.AllPairs = true })
		w.deliver("3000", chosen, all)
		row := w.rows(3000, []price.Pair{"ACME-USD"})[0]
		all.give(signedBy(w.t, row, "ae"))
		expectContains(w.t, fmt.Sprint(all.Checks()), "chain ok")
		chosen.give(row)
		all.give(row)
		expectContains(w.t, fmt.Sprint(chosen.Checks()), "chain ok")
		expectContains(w.t, fmt.Sprint(all.Checks()), "chain warning", "also sign ACME-USD", "relay DIR")
		all.expectReady("with an unknown pair")
	})
}
