package dashboard

import (
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/node/health"
)

// checks is the health summary shown on the page.
type checks struct {
	health.Summary
	Time time.Time
}

// DevelopmentKey reports whether to show the banner about a public key.
func (c checks) DevelopmentKey() bool {
	return health.StateOf(c.Notices, health.DevelopmentKeyCheck) != health.OK
}

// Status returns a check's name and state, and for how long it has had that state.
func (c checks) Status(check health.Check) string {
	text := check.Name + ": " + string(check.State)
	if !check.Since.IsZero() {
		text += " for " + health.FormatDuration(c.Time.Sub(check.Since.Time))
	}
	return text
}

// problem is a check that isn't ok, with the checks that it likely caused.
type problem struct {
	health.Check
	Worst        health.State // of the check and its consequences
	Consequences []health.Check
}

// Boxes returns the problems, the worst first.
func (c checks) Boxes() (boxes []problem) {
	for _, group := range c.Problems {
		boxes = append(boxes, problem{Check: group[0], Worst: health.Worst(group), Consequences: group[1:]})
	}
	return boxes
}

// particulars returns what follows the heading in a check's detail, with a line for each item of a list.
func particulars(c health.Check) []string {
	if _, text, found := strings.Cut(c.Detail, ": "); found {
		return strings.Split(truncate(text), "; ")
	}
	return nil
}

// reportsLostQuorum reports whether a check says that prices have no quorum.
func reportsLostQuorum(c health.Check) bool {
	return c.State != health.OK && (c.Name == health.QuorumPossibleCheck || c.Name == health.QuorumReachedCheck)
}
