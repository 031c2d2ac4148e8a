package health

import (
	"cmp"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
)

// WithChecks is the second half of Judge. It lets a test state the network's problems, instead of their causes.
func (r Report) WithChecks(previous *Report) *Report {
	r.Taken = time.Now()
	r.addChecks(cmp.Or(previous, new(Report)))
	return &r
}

// Check evaluates one rule.
func (r Report) Check(name string) Check {
	rule := ruleNamed(name)
	return rule.describe(rule.evaluate(&r))
}

// Explain exposes explain.
func (n *Network) Explain(pair price.Pair) string { return n.explain(pair) }
