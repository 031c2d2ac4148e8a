package feeds

import (
	"cmp"
	"maps"
	"slices"

	"github.com/agext/levenshtein"

	"github.com/gossip-price/gossip-price/global/price"
)

// A pair without an entry or without sources is priced by GP_SOURCES. That is right for ETH-USD, but after a slip it
// drops a pair's limits, or prices another coin with the same ticker. So this file rejects an entry, a source or a limit
// that misses a pair which it may have been meant for.

// checkEffects checks a file that has no other problems.
func (p *parser) checkEffects() {
	inUse := p.feedsInUse()
	p.checkUnusedEntries(inUse)
	listed := p.file.Names(nil)
	for _, ref := range p.Defaults.Sources {
		listed = append(listed, ref.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(p.file.sources)) {
		p.checkSourceIsUsed(name, slices.Contains(listed, name), inUse)
	}
	for _, feed := range inUse {
		p.checkLimitsApply(feed)
	}
}

// checkUnusedEntries rejects an unused entry beside a pair that has none, because one may be a misspelling of the other.
// A source's pair key confirms the base of the entries that list it.
func (p *parser) checkUnusedEntries(inUse []Feed) {
	unused := slices.DeleteFunc(slices.Clone(p.file.pairs), func(pair price.Pair) bool {
		return slices.ContainsFunc(inUse, func(feed Feed) bool { return feed.Pair == pair })
	})
	hasPair := func(ref Ref) bool { return p.file.Source(ref.Name) != nil && p.file.Source(ref.Name).Pair != "" }
	for _, feed := range inUse {
		if _, hasEntry := p.file.entry(feed.Pair); hasEntry || len(p.problems) == maxProblems {
			continue
		}
		suspects := slices.DeleteFunc(slices.Clone(unused), func(pair price.Pair) bool {
			return pair.Base() != feed.Pair.Base() && p.listsSources[pair] && slices.ContainsFunc(p.file.entries[pair].Sources, hasPair)
		})
		if len(suspects) == 0 {
			continue
		}
		distance := func(pair price.Pair) int { return levenshtein.Distance(string(pair), string(feed.Pair), nil) }
		nearest := slices.MinFunc(suspects, func(a, b price.Pair) int { return distance(a) - distance(b) })
		p.failf(p.entryAt[nearest], "this entry is unused, while %s is needed and has none. If the name is misspelled, correct it. "+
			"Otherwise add the line '%[1]s: {}' under pairs, which means GP_SOURCES and no limits", feed.Pair)
	}
}

// checkSourceIsUsed catches a custom source that is missing from a pair's entry. isListed says whether any entry or
// GP_SOURCES has it.
func (p *parser) checkSourceIsUsed(name string, isListed bool, inUse []Feed) {
	s, at := p.file.sources[name], p.sourceAt[name]
	isUnused := !isListed && !p.IsShared // another member may have it in its own GP_SOURCES
	for _, feed := range inUse {
		hasSource := slices.ContainsFunc(feed.Sources, func(r Ref) bool { return r.Name == name })
		mayBeForIt := s.Pair.Base() == feed.Pair.Base() || s.Pair == "" && isUnused
		if mayBeForIt && !hasSource && !p.listsSources[feed.Pair] {
			p.failf(at, "%s would be priced by GP_SOURCES instead of this source, maybe as another coin: under pairs, add "+
				"'%[1]s: {sources: [%s]}', or list the sources that you mean, or remove this source", feed.Pair, Ref{Name: name, Via: s.Pair.Quote()})
			return
		}
	}
	if isUnused {
		p.warnf(at, "no pair uses this source: add it to the sources of the pair that it is for, or remove it")
	}
}

// checkLimitsApply rejects the limits that a feed would ignore, or apply in another currency than they may be in.
func (p *parser) checkLimitsApply(feed Feed) {
	for _, ref := range feed.Sources {
		if ref.Via == "" {
			continue
		}
		p.checkRate(ref, feed)
		leg := p.file.Leg(ref.Via, feed.Pair.Quote(), p.Defaults)
		if leg.Cap.IsSet() && len(p.Pairs) > 0 && !slices.Contains(p.Pairs, leg.Pair) {
			p.failf(p.entryAt[leg.Pair], "its cap has no effect, because it is not in GP_PAIRS and conversions ignore a pair's cap: "+
				"put the cap on %s or on a custom source, or remove it", feed.Pair)
		}
		for _, legRef := range leg.Sources {
			p.checkRate(legRef, feed)
		}
	}
}

// checkRate checks a source whose price is a factor of a feed's price, such as a staked token's rate. Only the source's
// own limits apply to that factor.
func (p *parser) checkRate(ref Ref, feed Feed) {
	s := p.file.Source(ref.Name)
	if s == nil || ref.Via == "" && s.Pair == "" { // a leg's source without a pair returns market prices
		return
	}
	market := cmp.Or(s.Pair, ref.Market(feed.Pair))
	switch rate := p.file.entries[market]; {
	case s.Cap.IsSet():
	case feed.Cap.IsSet() && ref.Via != "":
		p.failf(p.entryAt[feed.Pair], "its cap is in %s, but %s returns a rate in %s: move the cap to that source, "+
			"or cap both if you mean the price in %[1]s", feed.Pair.Quote(), ref.Name, ref.Via)
	case rate.Cap.IsSet():
		p.failf(p.entryAt[market], "its cap doesn't apply to %s, which also uses %s: put the cap on that source", feed.Pair, ref.Name)
	case rate.Bounds.IsSet() && ref.Via != "" && !s.Bounds.IsSet() && !feed.Bounds.IsSet():
		p.failf(p.entryAt[market], "its bounds don't apply to %s, which also uses %s: put them on that source", feed.Pair, ref.Name)
	}
}
