//go:build slow

package members_test

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
)

// awaitWarning waits until a check warns on every running member, with text in its detail. The readers verify
// which node it names.
func (n *network) awaitWarning(name, text string) {
	for _, p := range n.members() {
		if !p.running {
			continue
		}
		n.await(p.name+" has a warning in "+name, func() bool {
			return slices.ContainsFunc(n.alarms(p), func(c health.Check) bool {
				return c.Name == name && strings.Contains(c.Detail, text)
			})
		})
	}
}

// awaitNoAlarms waits until no node has an alarm.
func (n *network) awaitNoAlarms() {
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
	var response api.Checks
	err := fetchJSON(ctx, nodeURL+"/v1/checks", &response)
	return slices.DeleteFunc(response.Checks, isIgnorable), err
}

// isIgnorable reports whether a check is ok, or warns about the test's own setup: recorded prices, the machine's disk
// or a low quorum.
func isIgnorable(c health.Check) bool {
	return c.State == health.OK ||
		c.Name == "live_prices" ||
		c.Name == "disk" ||
		c.Name == "quorum_size" && strings.Contains(c.Detail, "3 of 5")
}

// expectation allows a single warning, which must name the faulty node and no other. A node with an outdated roster
// also warns that it stores nothing.
type expectation struct {
	fault  fault
	faulty string // its name in the roster
}

func (e expectation) check(isLate bool, alarms []health.Check) error {
	for _, c := range alarms {
		storesNothing := isLate && c.Name == "backlog" && c.State == health.Warning
		if !e.allows(c) && !storesNothing {
			return fmt.Errorf("check %s is %s, want ok: %s", c.Name, c.State, c.Detail)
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
