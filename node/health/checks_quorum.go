package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/membership"
)

const (
	missedRounds = 3 // consecutive bad rounds before a check reports them
	minCompared  = 3 // rounds needed before the node's own prices are assessed
)

// quorumRules check the conditions for a price to reach its quorum.
func quorumRules() []Rule {
	return []Rule{{
		Name:     duplicateKeyCheck,
		Worst:    Warning,
		evaluate: checkProblems(DuplicateKey),
		Meaning:  "Two nodes with one key disconnect each other, so that member may stop signing.",
		Remedy: "Stop one of the two nodes, and this clears within two minutes. " +
			"If the member's operator doesn't know both, the key may be stolen: replace it.",
	}, {
		Name:        PeersCheck,
		Worst:       Failing,
		evaluate:    unlessInGrace(checkPeers),
		onBootstrap: true,
		Meaning:     "This node can't sign prices without a peer.",
		Remedy:      "Check that the other nodes are running and reachable.",
	}, {
		Name:     QuorumPossibleCheck,
		Worst:    Failing,
		evaluate: unlessInGrace(checkQuorumPossible),
		Meaning:  "No prices can be signed until a quorum of members is online.",
		Remedy:   "Start the offline members, or restore the connection to them.",
	}, {
		Name:     QuorumReachedCheck,
		Worst:    Failing,
		evaluate: unlessInGrace(checkQuorumReached),
		Meaning:  "Prices aren't being signed.",
		Remedy:   "Run 'gossip-price why latest' to see what each member observed and who signed.",
	}, {
		Name:     safetyMarginCheck,
		Worst:    Warning,
		evaluate: unlessInGrace(checkMargin),
		Meaning:  "A member is online, but its prices are missing or outliers, so the network may tolerate fewer failures.",
		Remedy:   "Ask that member's operator to run 'gossip-price status', which checks its sources and signer.",
	}, {
		Name:     ownPricesCheck,
		Worst:    Warning,
		evaluate: checkOwnPrices,
		Meaning:  "This node's observations are outliers, or aren't contributing to signed prices.",
		Remedy:   "Run 'gossip-price why latest' to compare this node with the others.",
	}, {
		Name:     ClockCheck,
		Worst:    Failing,
		evaluate: checkClock,
		Meaning:  "Other nodes ignore observations from a node whose clock is wrong.",
		Remedy:   "Synchronize the clock with NTP. Check it with 'timedatectl' or 'chronyc tracking'.",
	}, {
		Name:     PriceCheck,
		Worst:    Failing,
		evaluate: checkPrice,
		Meaning:  "This node doesn't count toward the quorum of a pair that it has no price for.",
		Remedy:   "Check that the sources in GP_SOURCES or GP_FEEDS are reachable, list the pair and agree on its price.",
	}, {
		Name:     sourcesCheck,
		Worst:    Warning,
		evaluate: checkSources,
		Meaning:  "A source is failing, frozen or an outlier, or has delisted a pair; or a pair or leg has too few working sources.",
		Remedy:   "If the problem persists in a calm market, replace the source in GP_SOURCES or GP_FEEDS.",
	}, {
		Name:     "caps",
		Worst:    Warning,
		evaluate: checkCaps,
		Meaning:  "A price is above its cap, so this node uses the cap instead. If the price is right, the asset is underpriced.",
		Remedy: "Compare the price with one that you trust. If it is right, raise cap or cap_growth in GP_FEEDS on every node. " +
			"If it is many times the cap, check that a rate's cap is on its source, and not on the converted pair.",
	}, {
		Name:     averagesCheck,
		Worst:    Failing,
		evaluate: checkAverages,
		Meaning:  "This node has no price for an average until it has loaded signed prices that cover 75% of the window.",
		Remedy: "Wait: this is expected after a first start, a halt or an outage. " +
			"If the coverage doesn't grow, find out why the averaged pair misses rounds.",
	}, {
		Name:     LivePricesCheck,
		Worst:    Warning,
		evaluate: checkLivePrices,
		Meaning:  "This node signs recorded prices, not live market prices.",
		Remedy:   "For live prices, unset GP_PRICEURL and set a new GP_NETWORK.",
	}}
}

// checkPeers is satisfied with a single peer, because peers forward messages. The other quorum checks show
// whether that works.
func checkPeers(r *Report) result {
	switch {
	case r.Bootstrap && r.Peers == 0:
		return blameKnownCause(r, warning("no nodes are connected").withAdvice(
			"No node is using this bootstrap node to discover peers.",
			"Check that the nodes are running and list this node in GP_BOOTSTRAPADDR, and that GP_NETWORK, "+
				"GP_NETWORKKEY and GP_SIGNERS match."))
	case r.Bootstrap || r.Peers > 0 || r.term().Quorum == 1:
		return ok("%s connected", global.Plural(r.Peers, "peer"))
	}
	return blameKnownCause(r, failing("no peers are connected").withRemedy(
		"Check that the other nodes are running. If they connect to the bootstrap node but not to each other, "+
			"set each node's GP_EXTERNALADDR to its public address, or use the bootstrap node's private address. "+
			"Otherwise, stop this node and run 'gossip-price doctor' "+
			"to test GP_BOOTSTRAPADDR, GP_NETWORK, GP_NETWORKKEY and GP_SIGNERS."))
}

func checkQuorumPossible(r *Report) result {
	var offline []string
	for i := range r.Network.Members {
		if m := &r.Network.Members[i]; m.IsOffline() {
			offline = append(offline, r.Network.Names.Label(m.Address))
		}
	}
	slices.SortFunc(offline, roster.CompareLabels)
	online := len(r.Network.Members) - len(offline)
	quorum := r.term().Quorum
	if online >= quorum {
		return ok("%s seen recently, %d required", global.Plural(online, "member"), quorum)
	}
	v := failing("too few members online: %d of the required %d", online, quorum)
	if len(offline) == 0 { // an open network has no roster to name them from
		return blameKnownCause(r, v.withRemedy("Start more nodes, or restore the connection to them."))
	}
	v.detail += fmt.Sprintf(" (offline: %s)", Named(offline, ", "))
	return blameKnownCause(r, v)
}

// blameKnownCause replaces the advice for missing peers or prices if a duplicate key or a protocol mismatch
// explains them, because no firewall or setting would help then.
func blameKnownCause(r *Report, v result) result {
	if duplicates := checkProblems(DuplicateKey)(r); duplicates.state != OK {
		return v.withRemedy("Stop one of the two nodes that the duplicate_key check reports.")
	}
	if protocols := checkProblems(Protocol)(r); protocols.state != OK {
		return v.withAdvice(protocolMeaning, protocols.detail)
	}
	return v
}

// checkQuorumReached warns about each pair that has missed its quorum, and fails once all of them have for
// missedRounds rounds. It counts from the last signed price, which is in the journal, so neither a restart nor
// another fault resets the count. Halted pairs are left out.
func checkQuorumReached(r *Report) result {
	// Allow for signatures that are still in flight when a round ends.
	running := r.Policy.RoundAt(r.Now.Add(-r.Policy.ClockSkew - membership.MinSkew))
	halted, _ := r.haltedPairs()
	active := len(r.Policy.Pairs) - len(halted)
	var newest consensus.Round
	var behind []price.Pair
	for _, pair := range r.Policy.Pairs {
		if _, isHalted := slices.BinarySearch(halted, pair); isHalted {
			continue
		}
		newest = max(newest, r.LastRounds[pair])
		if r.firstMissed(r.LastRounds[pair]) < running {
			behind = append(behind, pair)
		}
	}
	missed := global.Plural(int((running-newest)/roundLength(&r.Policy))-1, "round")
	var v result
	switch {
	case active == 0 && len(halted) > 0:
		return ok("no price is due, because every pair is halted")
	case len(behind) == 0:
		return ok("last quorum in round %s", input.FormatClock(newest.Start()))
	case len(behind) < active:
		v = warning("no quorum for %d of %d pairs (%s)", len(behind), len(r.Policy.Pairs), Named(behind, ", ")).
			withAdvice("The listed pairs aren't getting new prices. Other pairs are unaffected.", "")
	case running < r.firstMissed(newest)+missedRounds*roundLength(&r.Policy):
		v = warning("no price signed for %s", missed)
	case newest == 0:
		v = failing("no signed price yet")
	default:
		v = failing("no price signed for %s", missed)
	}
	if cause := r.Network.explain(behind[0]); cause != "" && len(behind) > 1 {
		v.detail += ": for example, " + cause
	} else if cause != "" {
		v.detail += ": " + cause
	}
	return blameKnownCause(r, v)
}

// firstMissed returns the first round after last that should have had a price. The journal doesn't record
// rounds that needed none (GP_DEVIATIONTHRESHOLD), so those up to Snapshot.Excused are assumed to be fine, unless
// GP_HEARTBEAT made a price due.
func (r *Report) firstMissed(last consensus.Round) consensus.Round {
	due := r.Policy.RoundAt(last.Start().Add(r.Policy.LongestPause()))
	length := roundLength(&r.Policy)
	return max(last+length, min(r.Excused+length, due))
}

// checkMargin warns about members that are online, but persistently outliers or absent. members_heard covers the
// offline ones.
func checkMargin(r *Report) result {
	v := checkProblems(Outlier, Absent)(r)
	switch margin := r.Network.Margin; {
	case margin == nil:
	case v.state == OK:
		v.detail = margin.Text
	default:
		v.detail += "; " + describeFailures(margin.Failures)
	}
	return v
}

// describeFailures says what a safety margin means.
func describeFailures(failures int) string {
	switch {
	case failures < 0:
		return "too few members agree to sign a price"
	case failures == 0:
		return "one more failure could stop the prices"
	}
	return "the network can tolerate " + global.Plural(failures, "more failure")
}

// roundLength returns the difference between the numbers of two consecutive rounds.
func roundLength(policy *consensus.Policy) consensus.Round {
	return consensus.Round(policy.Interval / time.Second)
}

func checkOwnPrices(r *Report) result {
	own := &r.Own
	switch {
	case len(r.Network.OwnOutliers) > 0:
		return warning("this node's prices are outliers: repeatedly more than %s from the median for %s",
			global.Percent(r.Policy.MaxDeviation, -1), Named(r.Network.OwnOutliers, ", ")).withAdvice(
			"This node disagrees with the network, so it may skew these pairs or fail to help them reach a quorum.",
			"Compare GP_SOURCES and GP_FEEDS with the other nodes. 'gossip-price why latest' shows each source's price. "+
				"If half of the members are outliers, the other half may be the one that is wrong.")
	case own.Rounds < minCompared:
		return ok("too early to compare: %s so far", global.Plural(own.Rounds, "round"))
	case 2*own.Missing > own.Rounds:
		return warning("this node's observations were left out of %d of the last %d rounds",
			own.Missing, own.Rounds).withAdvice(
			"Prices are being signed without this node's observations, usually because they arrive too late.",
			"Check this node's clock, and the latency to its sources and peers. "+
				"'gossip-price why latest' shows each source's response time.")
	}
	return ok("no persistent problems with this node's prices")
}

func checkClock(r *Report) result {
	clock := r.Network.Clock
	if clock.Offset == nil {
		return ok("too few members are directly connected to compare clocks")
	}
	offset := (time.Duration(*clock.Offset) * time.Millisecond).Abs()
	side := "ahead of"
	if *clock.Offset < 0 {
		side = "behind"
	}
	found := fmt.Sprintf("this node's clock is %s %s the median of %d other members", offset, side, clock.Compared)
	allowed := max(r.Policy.ClockSkew, membership.MinSkew)
	switch {
	case offset > allowed && !r.Own.Included:
		return failing("%s (limit %s)", found, allowed)
	case 2*offset > allowed:
		return warning("%s (limit %s)", found, allowed).withAdvice(
			"Other nodes may ignore this node's observations once its clock is past the limit.", "")
	}
	return ok("%s", found)
}
