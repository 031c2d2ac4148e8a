package watch

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/evmrpc"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/relay/admin"
)

// Report is the outcome of a poll.
type Report struct {
	Time   time.Time      `json:"time"`
	State  health.State   `json:"state"` // the worst of the checks
	Feeds  []Feed         `json:"feeds"`
	Checks []health.Check `json:"checks"`

	verdicts []Verdict // parallel to Checks
}

// finding is a check before its verdict has become a state.
type finding struct {
	name           string
	verdict        Verdict
	detail, remedy string
}

const noView = "the chain can't be read, or has stalled"

var meanings = map[Verdict]string{
	Changed: "The owner can replace the signers, and the guardian can pause any pair.",
	Unknown: "Consumers may be getting a wrong price unnoticed.",
	Failing: "Consumers may get a wrong or stale price, or none at all.",
}

// summarize adds the checks. An unknown verdict is never ok, but one failed request doesn't make a watcher unready.
func (w *Watcher) summarize(r *Report, chain finding, state *admin.State) {
	findings := []finding{chain, checkPrices(r.Feeds)}
	switch {
	case w.Contract == signing.Address{}:
	case chain.verdict == Healthy:
		findings = append(findings, w.checkSigners(state, r.Time), w.checkRoles(state))
	default:
		findings = append(findings, finding{"signers", Unknown, noView, ""}, finding{"owner", Unknown, noView, ""})
	}
	for _, f := range findings {
		check := health.Check{Name: f.name, State: health.Failing, Detail: f.detail, Meaning: meanings[f.verdict], Remedy: f.remedy}
		if f.verdict == Unknown {
			check.Detail = "can't tell: " + f.detail
		}
		switch {
		case f.verdict == Healthy:
			check.State = health.OK
		case f.verdict == Changed, f.verdict == Unknown && r.Time.Sub(w.healthyAt) < outageGrace:
			check.State = health.Warning
		}
		r.Checks, r.verdicts = append(r.Checks, check), append(r.verdicts, f.verdict)
	}
	if r.State = health.Worst(r.Checks); r.State == health.Failing {
		w.healthyAt = time.Time{}
	} else if !slices.Contains(r.verdicts, Unknown) {
		w.healthyAt = r.Time
	}
}

func (w *Watcher) checkChain(head evmrpc.Block, readErr error, now time.Time) finding {
	if readErr != nil {
		return finding{"chain", Unknown, readErr.Error(), "Check the RPC URL and the contract's address, or add a spare URL."}
	}
	age, limit := now.Sub(head.Time).Truncate(time.Second), w.limitsOf("").BlockAge
	if -age > limit {
		return finding{"chain", Unknown, fmt.Sprintf("the latest block is %s in the future", -age), "Check this machine's clock."}
	}
	if age > limit {
		return finding{
			"chain", Failing, fmt.Sprintf("stalled: the latest block is %s old, and the limit is %s", age, limit),
			"Check the chain with another RPC provider, and this machine's clock. If it has no blocks while idle, raise --max-block-age.",
		}
	}
	return finding{"chain", Healthy, fmt.Sprintf("block %s is %s old", head.Number, max(age, 0)), ""}
}

// checkPrices has the verdict of the worst feeds.
func checkPrices(feeds []Feed) finding {
	having := func(v Verdict) (described []string) {
		for _, f := range feeds {
			if f.Verdict == v {
				described = append(described, f.describe())
			}
		}
		return described
	}
	if failing := having(Failing); len(failing) > 0 {
		return finding{
			"prices", Failing, health.Named(failing, "; "),
			"Stop relying on the feed, and tell its operators. They should check their relays, and pause a wrong price.",
		}
	}
	if unknown := having(Unknown); len(unknown) > 0 {
		return finding{"prices", Unknown, health.Named(unknown, "; "), "Until the watcher can tell, compare the feed with an exchange yourself."}
	}
	detail := global.Plural(len(having(Healthy)), "feed") + " within the limits"
	return finding{"prices", Healthy, health.Named(append([]string{detail}, having(Halted)...), "; "), ""}
}

// checkSigners compares the contract's current and scheduled signers with the roster. A contract may be ahead of the
// roster's dates if it has revoked a key.
func (w *Watcher) checkSigners(state *admin.State, now time.Time) finding {
	const remedy = "Ask the operators for the current roster, and run `gossip-price contract check`. If they announced no " +
		"change, stop relying on the contract."
	if state.Network != w.Policy.Network {
		return finding{"signers", Failing, fmt.Sprintf("the contract is for network %.40q, not %s", state.Network, w.Policy.Network), remedy}
	}
	goal := contracts.Goal{Roster: w.Policy.Members(), Round: w.Policy.Interval}
	for _, term := range state.Terms {
		at := slices.MaxFunc([]time.Time{now, term.From}, time.Time.Compare)
		if got, want := state.At(at), goal.Roster.At(at); !got.Equal(want) && !got.Equal(goal.Periods(at)[0].Term) {
			return finding{"signers", Failing, fmt.Sprintf("the contract differs from the roster: at %s, it adds %v, omits %v, "+
				"and needs %d signatures (roster: %d)", global.RFC3339(at), got.Without(want), want.Without(got), got.Quorum, want.Quorum), remedy}
		}
	}
	return finding{"signers", Healthy, "the contract matches the roster", ""}
}

func (w *Watcher) checkRoles(state *admin.State) finding {
	if !w.knowsRoles {
		w.Owner, w.Guardian, w.knowsRoles = cmp.Or(w.Owner, state.Owner), cmp.Or(w.Guardian, state.Guardian), true
	}
	f := finding{"owner", Healthy, fmt.Sprintf("owner %s, guardian %s", state.Owner, state.Guardian), ""}
	if state.Pending != (signing.Address{}) {
		f.verdict, f.detail = Changed, fmt.Sprintf("%s; ownership is being transferred to %s", f.detail, state.Pending)
	}
	if state.Owner != w.Owner || state.Guardian != w.Guardian {
		f.verdict, f.detail = Changed, fmt.Sprintf("%s; expected owner %s, guardian %s", f.detail, w.Owner, w.Guardian)
	}
	if f.verdict == Changed {
		f.remedy = "Confirm the change with the operators. Then restart the watcher with the new --owner and --guardian."
	}
	return f
}
