package catchup

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"

	"github.com/gossip-price/gossip-price/consensus"
)

// This file decides when to catch up, and with which peers (rule 7.4).

const (
	// passInterval is how often Run consults the schedule.
	passInterval = 3 * time.Second
	// routineInterval is the time without any catch-up after which a routine one is due.
	routineInterval = time.Minute
	// gatherInterval is the minimum time between two passes that gather witnesses for waiting clients.
	gatherInterval = time.Minute
	// newPeersPerMinute limits the catch-ups with newly connected peers. A peer beyond the limit isn't queued.
	newPeersPerMinute = 2
	// peersToStartOver is the number of catch-ups that StartOverSoon causes.
	peersToStartOver = 2
	// peersForGap is the number of catch-ups that a gap causes, up to gapsPerMinute times a minute. A later gap waits.
	peersForGap, gapsPerMinute = 2, 4
)

// job is a catch-up to start.
type job struct {
	peer        peer.ID
	awaitedFrom consensus.Round // the oldest round for which a client awaits witnesses, or nothingAwaited
	turn        int             // selects the older page to search
}

// demand is what the rest of the node has asked of one pass.
type demand struct {
	peers       int             // how many peers to catch up with, whether or not a catch-up is due
	awaitedFrom consensus.Round // as in job
}

// schedule chooses the peers to catch up with. It isn't safe for concurrent use.
type schedule struct {
	connected   []peer.ID // the peers of the previous pass
	newPeers    *rate.Limiter
	gaps        *rate.Limiter
	gatherings  *rate.Limiter
	lastCatchUp time.Time // when the last one began, for any reason
	turn        int       // the number of routine catch-ups so far
}

func newSchedule(now time.Time) *schedule {
	return &schedule{
		newPeers:    rate.NewLimiter(rate.Every(time.Minute/newPeersPerMinute), newPeersPerMinute),
		gaps:        rate.NewLimiter(rate.Every(time.Minute/gapsPerMinute), gapsPerMinute),
		gatherings:  rate.NewLimiter(rate.Every(gatherInterval), 1),
		lastCatchUp: now,
	}
}

// choose returns the catch-ups of one pass. peers are the connected peers, in order of preference. A peer gets one
// catch-up if any of these applies:
//
//   - It is the first peer, and a routine catch-up is due.
//   - It is among the first peers, as many as were demanded.
//   - It has connected since the previous pass, and the limit on new peers allows it.
//
// For example, a node starts and connects to five peers. Its first pass chooses two of them, because they are new. If
// nothing else happens, it chooses one peer a minute from then on.
func (s *schedule) choose(now time.Time, peers []peer.ID, d demand) (jobs []job) {
	isRoutineDue := now.Sub(s.lastCatchUp) >= routineInterval
	for i, id := range peers {
		isRoutine := i == 0 && isRoutineDue
		isDemanded := i < d.peers
		isNew := !slices.Contains(s.connected, id) && s.newPeers.AllowN(now, 1)
		if isRoutine || isDemanded || isNew {
			jobs = append(jobs, job{peer: id, awaitedFrom: d.awaitedFrom, turn: s.turn})
			s.lastCatchUp = now
		}
		if isRoutine {
			s.turn++
		}
	}
	s.connected = peers
	return jobs
}
