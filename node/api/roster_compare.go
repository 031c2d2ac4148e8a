package api

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/health"
)

// RosterSummary is the response from /v1/roster. It has hashes instead of addresses, so that a reader can tell that
// its roster differs, but can't be tempted to take one from the server that it is verifying.
type RosterSummary struct {
	Periods []RosterPeriod `json:"periods"` // the current one, then the scheduled ones; empty for an open network
}

// RosterPeriod identifies the members and quorum from a date on.
type RosterPeriod struct {
	From consensus.Time `json:"from,omitzero"`
	Hash signing.Digest `json:"hash"` // of the quorum and the members
}

// SummarizeRoster hashes the current and scheduled periods of a roster.
func SummarizeRoster(r *roster.Roster, now time.Time) RosterSummary {
	summary := RosterSummary{Periods: []RosterPeriod{}}
	for _, period := range r.PeriodsFrom(now) {
		data := []byte{byte(period.Quorum)}
		for _, member := range period.Members {
			data = append(data, member[:]...)
		}
		if !period.Open {
			summary.Periods = append(summary.Periods, RosterPeriod{consensus.Time{Time: period.From}, sha256.Sum256(data)})
		}
	}
	return summary
}

// RosterNode is the part of Client that a comparison needs.
type RosterNode interface {
	URL() string
	Get(ctx context.Context, path string, query url.Values, result any) error
}

// RosterComparison is the result of comparing a roster with the nodes'. A node that reported no roster is in neither list.
type RosterComparison struct {
	Roster          *roster.Roster // the version that was compared
	Same, Different []string       // URLs of nodes
	Check           health.Check
}

// CompareRosters requests every node's roster and compares it with own.
func CompareRosters[N RosterNode](ctx context.Context, nodes []N, own roster.Source) RosterComparison {
	c := RosterComparison{Roster: own.Current()}
	if file, ok := own.(*roster.File); ok && file.Err() != nil {
		c.Check = health.Check{
			Name: "roster", State: health.Warning, Detail: file.Err().Error(),
			Meaning: "The last valid roster is still in use, but a restart would fail with this file.",
			Remedy:  "Restore a valid roster file.",
		}
		return c
	}
	when, compared := make([]string, len(nodes)), make([]bool, len(nodes))
	var requests sync.WaitGroup
	for i, node := range nodes {
		requests.Go(func() { when[i], compared[i] = rosterDiffers(ctx, node, c.Roster) })
	}
	requests.Wait()
	var differences []string
	for i, node := range nodes {
		if when[i] != "" {
			c.Different = append(c.Different, node.URL())
			differences = append(differences, fmt.Sprintf("%s has a different roster %s", node.URL(), when[i]))
		} else if compared[i] {
			c.Same = append(c.Same, node.URL())
		}
	}
	c.Check = rosterCheck(len(c.Same), differences)
	return c
}

func rosterCheck(matches int, differences []string) health.Check {
	if len(differences) == 0 {
		detail := fmt.Sprintf("the roster matches that of %s", global.Plural(matches, "node"))
		if matches == 0 {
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
func rosterDiffers(ctx context.Context, node RosterNode, own *roster.Roster) (when string, compared bool) {
	var theirs RosterSummary
	if err := node.Get(ctx, "/v1/roster", nil, &theirs); err != nil || len(theirs.Periods) == 0 {
		return "", false
	}
	return theirs.differs(own), true
}

func (s RosterSummary) differs(own *roster.Roster) string {
	start := slices.MaxFunc([]time.Time{time.Now(), s.Periods[0].From.Time}, time.Time.Compare) // clocks differ
	a, b := SummarizeRoster(own, start).Periods, s.Periods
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
		first := slices.MinFunc(rest, func(x, y RosterPeriod) int { return x.From.Compare(y.From.Time) })
		return "from " + global.RFC3339(first.From.Time)
	}
	return ""
}
