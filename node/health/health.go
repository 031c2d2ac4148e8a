// Package health judges a node: one pure function turns a snapshot of facts into checks, a safety margin and a
// headline. It may use consensus and the facts of node/status, but does no I/O.
//
// The node collects its state in a [Snapshot], and [Judge] returns a [Report]. The status page, the status command,
// /readyz and the metrics only render that report, so they can't contradict each other. Each check states what was
// found and, unless it is ok, the impact and the remedy.
//
// To add a check:
//
//  1. Add a Rule to the table in the checks_*.go file for its subject.
//  2. Write its function below that table. If it can tell causes apart, attach advice for each one.
//  3. Run UPDATE_DOCS=1 go test ./test/docs to regenerate checks.md and metrics.md in docs/reference.
//
// TestEachFaultTriggersExactlyOneCheck fails until it has a case that triggers the new check.
package health

import (
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
)

// State is the outcome of a check.
type State string

// Check states, from best to worst.
const (
	OK      State = "ok"
	Warning State = "warning" // needs attention, but the node is still ready
	Failing State = "failing" // prices are not being signed or stored
)

// Check is the result of one health check.
type Check struct {
	Name    string         `json:"name"` // in snake case
	State   State          `json:"state"`
	Detail  string         `json:"detail"`            // what was found, with names and numbers
	Meaning string         `json:"meaning,omitempty"` // the impact; empty if the check is ok
	Remedy  string         `json:"remedy,omitempty"`  // what to do; empty if the check is ok
	Since   consensus.Time `json:"since"`             // when this state began; null if unchanged since startup

	// Subject identifies what was checked. Only a node's signer check has one: the key's location.
	Subject string `json:"subject,omitempty"`
	// Skipped means that doctor could not run the check. State is then OK, because another check reports the obstacle.
	Skipped bool `json:"skipped,omitempty"`
	// Background is the end of Detail, if that isn't about the problem. Only doctor sets it.
	Background string `json:"-"`
}

// Heading returns the start of Detail, which can stand for all of it where space is short. A detail has the form
// "heading" or "heading: particulars".
func (c Check) Heading() string {
	heading, _, _ := strings.Cut(c.Detail, ": ")
	return heading
}
