package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/global/transport"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/fetch"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/internal/offline"
	"github.com/gossip-price/gossip-price/node/status/sources"
)

// checkSources fetches all pairs once, and lists each source's response.
func (e *examination) checkSources(ctx context.Context) []health.Check {
	policy := node.Policy(e.cfg)
	if self := e.key.Address(); e.keyErr == nil && !policy.Admits(self, e.now()) {
		check := health.JudgeOne("price", health.Snapshot{Now: e.now(), Policy: policy, Self: self})
		return append([]health.Check{check}, notTried("live_prices", "this node is not a member")...)
	}
	market := fetch.Market(e.cfg, e.now, nil)
	defer market.Close()
	market.MeasuresBlockTime = true
	var quotes []price.Quote
	pairs := e.cfg.Feeds.WithoutAverages(e.cfg.Pairs)
	err := market.Fetch(ctx, pairs, func(q price.Quote) { quotes = append(quotes, q) })
	snapshot := health.Snapshot{Source: health.SourceOf(&policy, e.now(), pairs, quotes, err)}
	check := health.JudgeOne("price", snapshot)
	var culprit price.Pair
	if missing := snapshot.Source.Missing; len(missing) > 0 {
		culprit = missing[0]
		check.Detail = "no price for " + health.Named(missing, ", ")
		check.Remedy = cmp.Or(suggest(ctx, market, quotes), check.Remedy)
		if offline.WouldHelp(&e.cfg, quotes) && e.isNewNode(ctx) {
			check.Remedy += "\n" + offline.Hint
		}
	} else if i := slices.IndexFunc(quotes, func(q price.Quote) bool { return errors.Is(q.Err, price.ErrHalted) }); i >= 0 {
		culprit = quotes[i].Pair
		// A typo in halt_if looks the same as a closed market, and only the operator can tell them apart.
		check = withAdvice(warned("price", "%s is halted, so its price wasn't checked", quotes[i].Pair),
			"A halted pair gets no price, and raises no alert.", "If the market is open, correct halt_if in GP_FEEDS.")[0]
	}
	ofCulprit, ofOthers := e.listResponses(quotes, culprit)
	depths, poolWarnings := e.reviewPools()
	ofOthers += depths + e.describeAverages()
	for _, correction := range market.Corrections() {
		ofOthers += "\n" + correction
	}
	if culprit != "" && ofOthers != "" {
		ofOthers = "\n" + ofOthers // a paragraph of its own
		check.Background = ofOthers
	}
	check.Detail += ofCulprit + ofOthers
	snapshot.Sources = soleSources(quotes)
	snapshot.Thin = matching(quotes, func(q price.Quote) bool { return q.Thin })
	warnings := slices.Concat(e.warnOfSilentPools(quotes), poolWarnings, e.adviseBounds(quotes))
	if few := health.JudgeOne("sources", snapshot); few.State != health.OK {
		warnings = slices.Insert(warnings, 0, few)
	}
	checks := append([]health.Check{check, health.JudgeOne("live_prices", snapshot)}, mergeWarnings(warnings)...)
	if snapshot.Caps = sources.DescribeCaps(quotes); len(snapshot.Caps) > 0 {
		checks = append(checks, health.JudgeOne("caps", snapshot))
	}
	return checks
}

// mergeWarnings combines warnings of the same check, because a check may appear only once.
func mergeWarnings(warnings []health.Check) []health.Check {
	if len(warnings) == 0 {
		return nil
	}
	merged := warnings[0]
	for _, other := range warnings[1:] {
		merged.Detail += "\n" + other.Detail
		merged.Remedy += "\n" + other.Remedy
	}
	return []health.Check{merged}
}

// matching returns the pairs and legs with a finding. It omits a leg whose pair has the same finding.
func matching(quotes []price.Quote, hasFinding func(price.Quote) bool) []price.Quote {
	found := slices.DeleteFunc(slices.Clone(sources.WithLegs(quotes)), func(q price.Quote) bool { return !hasFinding(q) })
	return sources.OncePerPair(found, func(q price.Quote) price.Pair { return q.Pair })
}

// isNewNode reports whether the node has never started, or is running with neither a fetched nor a stored price.
func (e *examination) isNewNode(ctx context.Context) bool {
	if e.running == nil {
		_, err := os.Stat(e.cfg.JournalPath())
		return errors.Is(err, fs.ErrNotExist)
	}
	if !e.nodeReports(health.PriceCheck, health.Failing) {
		return false
	}
	var stored struct{ Prices []struct{} }
	err := api.NewClient(e.cfg.APIAddr).Get(ctx, "/v1/prices", url.Values{"limit": {"1"}}, &stored)
	return err == nil && len(stored.Prices) == 0
}

// listResponses returns lines with each source's response for the culprit of a problem, and for the other pairs.
func (e *examination) listResponses(quotes []price.Quote, culprit price.Pair) (ofCulprit, ofOthers string) {
	var first, others strings.Builder
	all := sources.WithLegs(quotes)
	for i, q := range all {
		if i >= len(quotes) && slices.ContainsFunc(all[:i], func(listed price.Quote) bool { return isSame(listed, q) }) {
			continue
		}
		// A leg needs its full name only to tell it from a pair above.
		pair := sources.PairOf(q.Pair)
		if !slices.ContainsFunc(all[:i], func(listed price.Quote) bool { return sources.PairOf(listed.Pair) == pair }) {
			q.Pair = pair
		}
		list, outcome := &others, "has no price"
		if q.Pair == culprit {
			list = &first
		}
		if !q.Price.IsZero() {
			outcome = "is " + q.Price.String()
		}
		fmt.Fprintf(list, "\n%s %s\n  %s", q.Pair, outcome, sources.Describe(q, e.cfg.MaxDeviation).Join("\n  "))
	}
	return first.String(), others.String()
}

// describeAverages returns a line for each average. Only a running node has the signed prices to compute it.
func (e *examination) describeAverages() (lines string) {
	averages := e.cfg.Feeds.Averages(e.cfg.Pairs)
	for _, pair := range slices.Sorted(maps.Keys(averages)) {
		lines += fmt.Sprintf("\n%s is %s, and has no price until they cover %s", pair, averages[pair], averages[pair].Requirement())
	}
	return lines
}

// isSame reports whether two pairs or legs have the same price from the same sources.
func isSame(a, b price.Quote) bool {
	sameSource := func(a, b price.SourcePrice) bool {
		return a.Source == b.Source && (a.Conversion == nil) == (b.Conversion == nil)
	}
	return sources.PairOf(a.Pair) == sources.PairOf(b.Pair) && a.Price == b.Price &&
		slices.EqualFunc(a.Sources, b.Sources, sameSource)
}

// adviseBounds warns about the pairs and legs that have a single source and no bounds. Only a feeds file can
// set bounds, so a node without one gets no advice.
func (e *examination) adviseBounds(quotes []price.Quote) []health.Check {
	limits := e.cfg.Feeds.Limits()
	isUnguarded := func(q price.Quote) bool {
		hasCap := limits[q.Pair].Cap.IsSet() // never for a leg, which has a name of its own
		return e.cfg.Feeds != nil && len(q.Sources) == 1 && !hasCap && !e.cfg.Feeds.HasBounds(sources.PairOf(q.Pair), q.Sources[0].Source)
	}
	var pairs, additions []string
	for _, q := range matching(quotes, isUnguarded) {
		sole, key, p := q.Sources[0], "pairs."+string(sources.PairOf(q.Pair)), q.Price
		if custom := e.cfg.Feeds.Source(sole.Source); sole.Conversion != nil && custom != nil && custom.Pair != "" {
			key, p = "sources."+sole.Source, sole.Conversion.Price // a rate's bounds needn't allow for the leg's moves
		}
		pairs = append(pairs, fmt.Sprintf("%s (%s)", q.Pair, sole.Source))
		additions = append(additions, key+": "+exampleBounds(p))
	}
	if len(pairs) == 0 {
		return nil
	}
	names := health.Named(pairs, ", ")
	return withAdvice(warned("sources", "only one source and no max or cap: %s", names),
		"If that source returns a wrong price, this node signs it.",
		"Nothing would stop a wrong price. A max stops the pair, and a cap keeps it at the limit."+sources.LegHint(names)+
			" A min would freeze a falling price. Add a limit to the feeds file, as low as the asset allows:\n  "+health.Named(additions, "\n  "))
}

// exampleBounds returns a max of about twice p, or just the key if there is no price.
func exampleBounds(p price.Price) string {
	const digits = 2
	two, _ := price.Parse("2")
	if high := p.Mul(two, digits); !high.IsZero() {
		return fmt.Sprintf("{max: %s}", high)
	}
	return "max"
}

// soleSources returns the sources that were alone in pricing a pair that has several sources.
func soleSources(quotes []price.Quote) (states []sources.State) {
	pairs := map[string][]price.Pair{}
	for _, q := range sources.WithLegs(quotes) {
		priced := slices.DeleteFunc(slices.Clone(q.Sources), func(s price.SourcePrice) bool { return s.Price.IsZero() })
		if !q.Price.IsZero() && len(priced) == 1 && len(q.Sources) > 1 {
			pairs[priced[0].Source] = append(pairs[priced[0].Source], q.Pair)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(pairs)) {
		alone := sources.OncePerPair(pairs[name], func(pair price.Pair) price.Pair { return pair })
		states = append(states, sources.State{Source: name, Unconfirmed: health.Named(alone, ", ")})
	}
	return states
}

// suggest returns a line of advice for each pair that other settings would give a price.
func suggest(ctx context.Context, market *source.Market, quotes []price.Quote) string {
	advice := market.Suggest(ctx, quotes)
	var lines []string
	for _, q := range quotes {
		if line := advice[q.Pair]; line != "" {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "\n")
}

// checkClock compares the local clock with the Date header of a response from the price source, whatever its
// status code. That is coarse, but it catches a clock that is too far off for a node to work.
func (e *examination) checkClock(ctx context.Context) []health.Check {
	const coarse = 2 * time.Second // Date has one-second resolution, and the response takes time
	address := fetch.Market(e.cfg, e.now, nil).Address()
	if address == "" {
		return notTried("clock", "no exchange is configured to compare with")
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
	if err != nil {
		return notTried("clock", "GP_PRICEURL is not a URL")
	}
	guarded := transport.Guard(&http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}, false)
	response, err := guarded.RoundTrip(request) // RoundTrip doesn't follow redirects
	if err != nil {
		return notTried("clock", "the price source is unreachable")
	}
	_ = response.Body.Close()
	date, err := http.ParseTime(response.Header.Get("Date"))
	if err != nil {
		return notTried("clock", "the price source sent no Date header")
	}
	off := e.now().Sub(date).Round(time.Second)
	side := "behind"
	if off > 0 {
		side = "ahead of"
	}
	if off.Abs() > e.cfg.ClockSkew+coarse {
		return failed("clock", fmt.Errorf("this machine's clock is %s %s the price source (limit %s)",
			off.Abs(), side, e.cfg.ClockSkew))
	}
	return passed("clock", "within a few seconds of the price source's clock")
}
