package api

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/members"
)

// rosterSummary is the response from /v1/roster. It has hashes instead of addresses, so that a reader can tell that
// its roster differs, but can't be tempted to take one from the server that it is verifying.
type rosterSummary struct {
	Periods []rosterPeriod `json:"periods"` // the current one, then the scheduled ones; empty for an open network
}

type rosterPeriod struct {
	From consensus.Time `json:"from,omitzero"`
	Hash signing.Digest `json:"hash"` // of the quorum and the members
}

func getRoster(ctx context.Context, n Node, r *request) (rosterSummary, error) {
	policy := n.Policy()
	return summarizeRoster(policy.Members(), time.Now()), r.acquire(ctx, r.queues.memory)
}

func summarizeRoster(r *roster.Roster, now time.Time) rosterSummary {
	summary := rosterSummary{Periods: []rosterPeriod{}}
	for _, period := range r.PeriodsFrom(now) {
		data := []byte{byte(period.Quorum)}
		for _, member := range period.Members {
			data = append(data, member[:]...)
		}
		if !period.Open {
			summary.Periods = append(summary.Periods, rosterPeriod{consensus.Time{Time: period.From}, sha256.Sum256(data)})
		}
	}
	return summary
}

// CheckRoster returns the "roster" check of a relay or mirror. It warns if any node has other members or another
// quorum than own, now or after a scheduled change. A faulty node can therefore cause a warning, but not hide one.
func CheckRoster(ctx context.Context, nodes []*Client, own roster.Source) health.Check {
	if file, ok := own.(*roster.File); ok && file.Err() != nil {
		return health.Check{
			Name: "roster", State: health.Warning, Detail: file.Err().Error(),
			Meaning: "The last valid roster is still in use, but a restart would fail with this file.",
			Remedy:  "Restore a valid roster file.",
		}
	}
	differences := make([]string, len(nodes))
	var compared atomic.Int32
	var requests sync.WaitGroup
	for i, node := range nodes {
		requests.Go(func() {
			when, known := node.rosterDiffers(ctx, own.Current())
			if known {
				compared.Add(1)
			}
			if when != "" {
				differences[i] = fmt.Sprintf("%s has a different roster %s", node.URL(), when)
			}
		})
	}
	requests.Wait()
	if differences = slices.DeleteFunc(differences, func(d string) bool { return d == "" }); len(differences) == 0 {
		detail := fmt.Sprintf("the roster matches that of %s", global.Plural(int(compared.Load()), "node"))
		if compared.Load() == 0 {
			detail = "not compared, because no node reported its roster"
		}
		return health.Check{Name: "roster", State: health.OK, Detail: detail}
	}
	return health.Check{
		Name: "roster", State: health.Warning, Detail: strings.Join(differences, "; "),
		Meaning: "If this roster is outdated, valid prices get rejected, and a removed key stays trusted.",
		Remedy:  "Get the current roster from the network's operators. If you already have it, tell that node's operator.",
	}
}

// rosterDiffers says when the node's roster starts to differ from own, or returns "" if no difference is known.
func (c *Client) rosterDiffers(ctx context.Context, own *roster.Roster) (when string, compared bool) {
	var theirs rosterSummary
	if err := c.Get(ctx, "/v1/roster", nil, &theirs); errors.Is(err, ErrNotFound) {
		return c.nextChangeDiffers(ctx, own), false
	} else if err != nil || len(theirs.Periods) == 0 {
		return "", false
	}
	return theirs.differs(own), true
}

func (s rosterSummary) differs(own *roster.Roster) string {
	start := slices.MaxFunc([]time.Time{time.Now(), s.Periods[0].From.Time}, time.Time.Compare) // clocks differ
	a, b := summarizeRoster(own, start).Periods, s.Periods
	for len(b) > 1 && !b[1].From.After(start) {
		b = b[1:]
	}
	if len(a) == 0 || a[0].Hash != b[0].Hash {
		return "now"
	}
	for a, b = a[1:], b[1:]; len(a) > 0 && len(b) > 0 && a[0].From.Equal(b[0].From.Time) && a[0].Hash == b[0].Hash; {
		a, b = a[1:], b[1:]
	}
	if rest := slices.Concat(a, b); len(rest) > 0 {
		first := slices.MinFunc(rest, func(x, y rosterPeriod) int { return x.From.Compare(y.From.Time) })
		return "from " + global.RFC3339(first.From.Time)
	}
	return ""
}

// nextChangeDiffers is rosterDiffers for a node of release 294d75b or 2ebcaa2, which reports only its next change.
func (c *Client) nextChangeDiffers(ctx context.Context, own *roster.Roster) string {
	var network struct{ Roster members.RosterStatus }
	if c.Get(ctx, "/v1/network", nil, &network) != nil || network.Roster.Next == nil {
		return ""
	}
	next := network.Roster.Next
	term := own.At(next.Round.Time)
	if term.Quorum == next.Quorum && len(term.Members) == next.Members && !slices.ContainsFunc(next.Leaving, term.Has) {
		return ""
	}
	return "from " + global.RFC3339(next.Round.Time)
}
