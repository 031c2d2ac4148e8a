//go:build slow

package members_test

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
)

// awaitWarning waits until a check warns on each member that runs. The readers check whom it names.
func (n *network) awaitWarning(name string) {
	for _, p := range n.members() {
		if !p.running {
			continue
		}
		n.await(p.name+" warns of "+name, func() bool {
			return slices.ContainsFunc(n.alarms(p), func(c health.Check) bool { return c.Name == name })
		})
	}
}

// awaitCalm waits until no node has an alarm.
func (n *network) awaitCalm() {
	for _, p := range n.nodes {
		n.await(p.name+" has no alarm", func() bool { return len(n.alarms(p)) == 0 })
	}
}

func (n *network) alarms(p *node) []health.Check {
	alarms, err := fetchAlarms(n.t.Context(), p.URL)
	must(n.t, err)
	return alarms
}

func fetchAlarms(ctx context.Context, nodeURL string) ([]health.Check, error) {
	var answer api.Checks
	err := fetchJSON(ctx, nodeURL+"/v1/checks", &answer)
	return slices.DeleteFunc(answer.Checks, isNoAlarm), err
}

// isNoAlarm also holds for warnings about the test's own choices: recorded prices, its disk, a low quorum.
func isNoAlarm(c health.Check) bool {
	return c.State == health.OK ||
		c.Name == "live_prices" ||
		c.Name == "disk" ||
		c.Detail == "the quorum is too small: 3 of 5 members, 4 recommended"
}

// expectation allows one warning, which names the faulty node and blames no other.
type expectation struct {
	fault  fault
	faulty string // its name in the roster
}

func (e expectation) check(alarms []health.Check) error {
	for _, c := range alarms {
		if !e.allows(c) {
			return fmt.Errorf("%s %s: %s", c.Name, c.State, c.Detail)
		}
	}
	return nil
}

func (e expectation) allows(c health.Check) bool {
	name := map[fault]string{oneDown: "members_heard", oneLate: "roster"}[e.fault]
	// Problems are separated by semicolons, so this matches exactly one.
	onlyFaulty := regexp.MustCompile(`^` + e.faulty + `\b[^;]*$`)
	return c.Name == name && c.State == health.Warning && onlyFaulty.MatchString(c.Detail)
}
