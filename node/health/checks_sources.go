package health

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/sources"
)

func checkPrice(r *Report) result {
	source := &r.Source
	halted, overruled := r.haltedPairs()
	// A retry or an overloaded node fetches only some of the pairs.
	fetched := max(source.Prices, len(r.Policy.Pairs)-len(source.Missing)-len(r.Halts))
	switch {
	case !r.term().Has(r.Self) && r.Policy.JoinRound(r.Self, r.Now) == 0:
		return ok("this node is not a member, so it needs no price source")
	case source.Fetched.IsZero() && source.Err != nil:
		return failing("no prices fetched yet: %s", source.Err).withRemedy(checkAccess("the source"))
	case source.Fetched.IsZero() && r.term().Has(r.Self):
		return failing("waiting for the first fetch").withAdvice(
			"A member is ready only once it has shown that it can get prices.", "Wait a few seconds.")
	case source.Fetched.IsZero():
		return ok("waiting for the first fetch")
	case len(source.Old) > 0:
		return warnAboutOldPrices(source, overruled)
	case len(source.Missing) == 0 && len(overruled) > 0:
		return warning("no price for %s: this node's sources report a halt, but other members still price it",
			Named(overruled, ", ")).withRemedy("If that persists, compare halt_if in GP_FEEDS with the source's response.")
	case len(source.Missing) == 0 && len(halted) > 0:
		return ok("%s fetched; halted: %s", global.Plural(fetched, "price"), Named(halted, ", "))
	case len(source.Missing) == 0:
		return ok("%s fetched", global.Plural(fetched, "price"))
	}
	missing := Named(source.Missing, ", ")
	cause, remedy := explainMissing(source)
	if fetched == 0 {
		return failing("no price for %s: %s", missing, cause).withRemedy(remedy)
	}
	others := global.Plural(fetched, "other price")
	return warning("no price for %s: %s (%s fetched)", missing, cause, others).withRemedy(remedy)
}

// warnAboutOldPrices also names the other pairs without a price, because an operator may be about to restart the next
// node.
func warnAboutOldPrices(source *Source, overruled []price.Pair) result {
	detail := fmt.Sprintf("the price of %s is older than max_age, but this round is already signed", Named(source.Old, ", "))
	if len(overruled) > 0 {
		detail += "; only this node's sources report a halt for " + Named(overruled, ", ")
	}
	if len(source.Missing) > 0 {
		cause, _ := explainMissing(source)
		detail += fmt.Sprintf("; no price for %s: %s", Named(source.Missing, ", "), cause)
	}
	return warning("%s", detail).withAdvice("This node will miss the next round, unless its source publishes a new price.",
		"An old price is expected after a restart if the source publishes once per round. "+
			"Otherwise check the source's time and max_age in GP_FEEDS before you restart another node.")
}

// explainMissing returns why the first missing pair has no price, and the remedy if there is a specific one.
func explainMissing(source *Source) (cause, remedy string) {
	if source.Err == nil {
		return "not listed by the source", unlistedRemedy(source.Missing[0])
	}
	if err, isQuote := errors.AsType[*quoteError](source.Err); isQuote {
		remedy = err.remedy
		if wrapper, hasAdvice := errors.AsType[remediable](source.Err); hasAdvice {
			remedy += " " + wrapper.Remedy()
		}
		if len(source.Missing) > 1 { // the other pairs may have other sources
			cause = fmt.Sprintf("for %s, ", source.Missing[0])
		}
	}
	return cause + source.Err.Error(), remedy
}

// checkSources warns about sources that are frozen, or that have failed or been outliers for missedRounds
// consecutive rounds, about delistings, and about pairs that have too few left. A source whose rate limit forces
// it to skip pairs is only mentioned: checkPrice warns if that leaves a pair without a price.
func checkSources(r *Report) result {
	var names, details, meanings []string
	report := func(name, detail, meaning string) {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
		details = append(details, name+" "+detail)
		if !slices.Contains(meanings, meaning) {
			meanings = append(meanings, meaning)
		}
	}
	limited := ""
	for _, source := range r.Sources {
		problem := fmt.Sprintf("for %d rounds: %s", source.Rounds, source.Problem)
		// Distance is the maximum over all pairs, while Problem may be about another pair that has no price.
		outlier := source.Distance > int64(r.Policy.MaxDeviation) && !source.Missing
		switch {
		case source.Rounds >= missedRounds && outlier:
			report(source.Source, "has been an outlier "+problem,
				"The sources disagree by more than GP_MAXDEVIATION, so either a price is wrong or the market is volatile.")
		case source.Rounds >= missedRounds:
			report(source.Source, "has been failing "+problem,
				"This node's prices are backed by fewer sources than configured.")
		case source.NotAsked > 0:
			limited += fmt.Sprintf("; %s skipped %s in the last round because of its rate limit",
				source.Source, global.Plural(source.NotAsked, "pair"))
		}
		if source.Frozen != "" {
			report(source.Source, "is frozen: "+source.Frozen,
				"A price that hasn't changed for over an hour is probably stale.")
		}
	}
	if len(names) > 1 { // counted here, so that a pair's last working source isn't blamed
		details[0] = fmt.Sprintf("%d sources have problems (%s): %s", len(names), Named(names, ", "), details[0])
	}
	var remedies []string
	if len(names) > 0 {
		remedies = append(remedies, fmt.Sprintf("'gossip-price why latest' shows each source's response. "+
			"If the problem persists, replace %s in GP_SOURCES or GP_FEEDS.", strings.Join(names, ", ")))
	}
	for _, source := range r.Sources {
		if pairs := Named(source.Delisted.Pairs, ", "); pairs != "" {
			report(source.Source, "no longer lists "+pairs, "A delisted pair has one source fewer than configured.")
			remedies = append(remedies, fmt.Sprintf("The delisting doesn't affect %s's other pairs. "+
				"In GP_FEEDS, give each delisted pair an entry with its remaining sources, and add another if few are left.",
				source.Source))
		}
	}
	for _, source := range r.Sources {
		if source.Unconfirmed != "" {
			report(source.Source, "is the only source with a price for "+source.Unconfirmed,
				"No other source would catch a wrong price.")
			remedies = append(remedies,
				"Give the pair a second working source. To accept a single one, list only that in the pair's GP_FEEDS entry."+
					sources.LegHint(source.Unconfirmed))
		}
	}
	if len(r.Thin) > 0 { // first, because a list of failing sources would bury it
		details = slices.Insert(details, 0, describeThin(r.Thin))
		meanings = slices.Insert(meanings, 0, "A pair with so few sources may get no price in a crash.")
		remedies = slices.Insert(remedies, 0, "Restore the pair's failing sources, or add others to GP_SOURCES or its "+
			"GP_FEEDS entry. To accept the few that it has, list only those in that entry."+sources.LegHint(details[0]))
	}
	if len(details) == 0 {
		return ok("%s, no persistent problems%s", global.Plural(len(r.Sources), "source"), limited)
	}
	return warning("%s", strings.Join(details, "; ")).
		withAdvice(strings.Join(meanings, " "), strings.Join(slices.Compact(remedies), " "))
}

// describeThin names the pairs that have too few sources, and the sources that the first one has left.
func describeThin(quotes []price.Quote) string {
	var pairs []price.Pair
	for i := range quotes {
		pairs = append(pairs, quotes[i].Pair)
	}
	var priced []string
	for _, answer := range sources.Describe(quotes[0], 0).Answers {
		if answer.Price != nil {
			priced = append(priced, answer.Label())
		}
	}
	return fmt.Sprintf("too few sources to keep pricing %s through a crash: only %d of %d have a price for %s (%s)",
		Named(pairs, ", "), len(priced), len(quotes[0].Sources), pairs[0], cmp.Or(strings.Join(priced, ", "), "none"))
}

func checkCaps(r *Report) result {
	if len(r.Caps) == 0 {
		return ok("no price is limited")
	}
	return warning("%s capped: %s", global.Plural(len(r.Caps), "price"), Named(r.Caps, "; "))
}

func checkAverages(r *Report) result {
	if r.Loading {
		return failing("loading earlier prices from the journal, the database and a peer").withAdvice(
			"This node may be unable to sign its averages yet.",
			"Wait before you restart another node. If this persists, check the database.")
	}
	var filling []string
	for _, h := range r.Halts {
		if h.Filling != nil {
			filling = append(filling, fmt.Sprintf("%s is %v", h.Pair, h.Filling))
		}
	}
	if len(filling) == 0 {
		return ok("no window is filling")
	}
	return warning("%s halted: %s", global.Plural(len(filling), "average"), Named(filling, "; "))
}

// devnetNetwork is the network name that the devnet command uses. A devnet ignores GP_PRICEURL.
const devnetNetwork = "devnet"

func checkLivePrices(r *Report) result {
	if !r.Source.Recorded {
		return ok("no source reports recorded prices")
	}
	v := warning("demo mode: prices are recorded")
	if r.Policy.Network == devnetNetwork {
		return v.withRemedy("For live prices, run 'gossip-price devnet --prices live' with internet access.")
	}
	return v
}
