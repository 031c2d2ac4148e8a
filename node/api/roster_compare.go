package api

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/health"
)

// CheckRoster returns the "roster" check of a relay or mirror. It warns if any node has other members or another
// quorum than own, now or after a scheduled change. A faulty node can therefore cause a warning, but not hide one.
func CheckRoster(ctx context.Context, nodes []*Client, own roster.Source) health.Check {
	return CompareRosters(ctx, nodes, own).Check
}

// RosterComparison is the result of comparing a roster with the nodes'. A node that reported no roster is in neither list.
type RosterComparison struct {
	Roster          *roster.Roster // the version that was compared
	Same, Different []string       // URLs of nodes
	Check           health.Check
}

// CompareRosters requests every node's roster and compares it with own.
func CompareRosters(ctx context.Context, nodes []*Client, own roster.Source) RosterComparison {
	c := RosterComparison{Roster: own.Current()}
	if file, ok := own.(*roster.File); ok && file.Err() != nil {
		c.Check = health.Check{
			Name: "roster", State: health.Warning, Detail: file.Err().Error(),
			Meaning: "The last valid roster is still in use, but a restart would fail with this file.",
			Remedy:  "Restore a valid roster file.",
		}
		return c
	}
	var differences []string
	for i, theirs := range getFromEach[RosterSummary](ctx, nodes, "/v1/roster") {
		if theirs == nil || len(theirs.Periods) == 0 {
			continue
		}
		url := nodes[i].URL()
		if when := theirs.differs(c.Roster); when != "" {
			c.Different = append(c.Different, url)
			differences = append(differences, fmt.Sprintf("%s has a different roster %s", url, when))
		} else {
			c.Same = append(c.Same, url)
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

// differs says when the summarized roster starts to differ from own, or returns "" if it doesn't.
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
