package catchup

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// The passes follow each other. Each letter is a peer, and a digit after it is the turn of its catch-up.
func TestScheduleChoosesRoutineDemandedAndNewPeers(t *testing.T) {
	t.Parallel()
	start := time.Unix(1_800_000_000, 0)
	s := newSchedule(start)
	for _, pass := range []struct {
		situation string
		second    int
		peers     string
		demanded  int
		want      string
	}{
		{"three new peers", 3, "abc", 0, "a0 b0"},
		{"the third peer isn't queued", 60, "cab", 0, ""},
		{"a minute without a catch-up", 63, "cab", 0, "c0"},
		{"a new peer", 90, "abcd", 0, "d1"},
		{"the new peer has postponed the routine catch-up", 123, "abcd", 0, ""},
		{"three peers are demanded", 126, "bcda", 3, "b1 c1 d1"},
		{"a routine catch-up is one of those demanded", 186, "abcd", 2, "a1 b2"},
	} {
		var peers []peer.ID
		for _, letter := range pass.peers {
			peers = append(peers, peer.ID(letter))
		}
		var chosen []string
		now := start.Add(time.Duration(pass.second) * time.Second)
		for _, j := range s.choose(now, peers, demand{peers: pass.demanded, awaitedFrom: nothingAwaited}) {
			chosen = append(chosen, fmt.Sprint(string(j.peer), j.turn))
		}
		if got := strings.Join(chosen, " "); got != pass.want {
			t.Errorf("%s: got catch-ups %q, want %q", pass.situation, got, pass.want)
		}
	}
}
