package feeds

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// Limits on the file.
const (
	MaxSize    = 1 << 20  // bytes
	MaxRefs    = maxItems // sources per pair
	maxSources = 100
	maxPairs   = 2000 // room for a leg for each signed pair
)

// Settings holds what the file's meaning depends on.
type Settings struct {
	Exchanges    map[string][]string // the built-in sources and their quote currencies; none means any
	Pairs        []price.Pair        // GP_PAIRS
	Defaults     Feed                // from Defaults
	MaxDeviation uint64              // GP_MAXDEVIATION
	HasThreshold bool                // whether GP_DEVIATIONTHRESHOLD is set
	Interval     time.Duration       // GP_FETCHPRICEINTERVAL
	IsShared     bool                // GP_SHAREDFEEDS
	// Secret returns the current value of a ${NAME}. Its errors must not contain the value. Source.Request calls it
	// too. If it is nil, the file is only validated, and its sources can't be queried.
	Secret func(name string) (string, error)
	// Spellings holds each exchange's own names for symbols, such as XBT for BTC.
	Spellings map[string]map[string]string
}

// parser builds a File from YAML nodes and collects the problems. An invalid value is read as zero.
type parser struct {
	Settings
	problems []Problem
	warnings []Problem // these leave the file valid
	file     *File
	secrets  *secrets
	// Where each source and pair is defined, and where a pair lists its sources.
	sourceAt map[string]value
	entryAt  map[price.Pair]value
	listAt   map[price.Pair]value
	// listsSources holds the pairs whose entry replaces GP_SOURCES.
	listsSources map[price.Pair]bool
}

// Parse parses and validates a feeds file. If it has mistakes, Parse returns them in line order and no File.
// The problems of GP_SOURCES come first, and have that name as their key.
func Parse(text string, s Settings) (*File, []Problem) {
	p := &parser{
		Settings: s,
		file:     &File{sources: map[string]*Source{}, maxAges: map[string]time.Duration{}, entries: map[price.Pair]Feed{}},
		secrets:  &secrets{lookUp: s.Secret},
		sourceAt: map[string]value{},
		entryAt:  map[price.Pair]value{},
		listAt:   map[price.Pair]value{},

		listsSources: map[price.Pair]bool{},
	}
	root := p.root(text)
	if !root.isSet() {
		return nil, p.problems
	}
	sections := p.fields(root, "sources", "pairs")
	for _, v := range p.members(sections["sources"], maxSources) {
		p.addSource(v)
	}
	for _, v := range p.members(sections["pairs"], maxPairs) {
		p.addEntry(v)
	}
	p.checkAverages()
	p.checkUse()
	if len(p.problems) == 0 { // an invalid entry would look like a missing one
		p.checkEffects()
	}
	if len(p.problems) > 0 {
		slices.SortStableFunc(p.problems, func(a, b Problem) int { return a.Line - b.Line })
		return nil, p.problems
	}
	p.file.warnings = p.warnings
	p.file.Version = fmt.Sprintf("%.8x", sha256.Sum256([]byte(text)))
	return p.file, nil
}

// Check returns the problems of GP_SOURCES for a node without a feeds file.
func Check(s Settings) []Problem {
	p := &parser{Settings: s}
	p.checkUse()
	return p.problems
}

// feedsInUse returns the feeds of the pairs that the node signs, and their legs.
func (p *parser) feedsInUse() []Feed {
	if len(p.Pairs) == 0 { // a devnet then signs every pair in the file
		return p.file.Needed(p.file.AllPairs(), p.Defaults)
	}
	return p.file.Needed(p.Pairs, p.Defaults)
}

var entryKeys = slices.Concat(
	[]string{"sources", "rule", "tolerance", "min_sources"}, limitKeys, []string{"threshold", "symbols", "average", "window"})

// addEntry parses a member of the pairs section.
func (p *parser) addEntry(v value) {
	pair, err := input.Pair(v.name)
	if first, repeated := p.listAt[pair]; repeated {
		err = fmt.Errorf("%s already has an entry near line %d: merge the two", pair, first.line)
	}
	if err != nil {
		p.failf(v, "%v", err)
	}
	keys := p.fields(v, entryKeys...)
	feed := Feed{
		Tolerance: scalar(p, keys["tolerance"], p.parseTolerance),
		Bounds:    p.parseBounds(keys),
		threshold: scalar(p, keys["threshold"], p.parseThreshold),
	}
	feed.Cap = p.parseCap(v, keys, feed.Bounds)
	if keys["average"].isSet() || keys["window"].isSet() {
		feed.average, p.listsSources[pair] = p.parseAverage(v, keys, pair), true
	} else {
		p.parseSources(keys, pair, &feed)
	}
	if err == nil {
		p.file.entries[pair] = feed
		p.file.pairs = append(p.file.pairs, pair)
		p.entryAt[pair], p.listAt[pair] = v, cmp.Or(keys["sources"], v)
	}
}

// parseSources parses the keys of an entry that choose its sources and combine their prices.
func (p *parser) parseSources(keys map[string]value, pair price.Pair, feed *Feed) {
	feed.Sources, feed.Rule = slices.Clone(p.Defaults.Sources), scalar(p, keys["rule"], ParseRule)
	if feed.Tolerance > 0 {
		if feed.Rule == First {
			p.failf(keys["tolerance"], "it applies only to the median rule: remove it, or change the rule")
		}
		feed.Rule = Median
	}
	if keys["sources"].isSet() {
		feed.Sources, p.listsSources[pair] = p.parseRefs(keys["sources"], pair), true
		if feed.Tolerance > 0 && len(feed.Sources) < MinTolerant {
			p.failf(keys["tolerance"], "it needs at least %d sources: add more, or remove it", MinTolerant)
		}
	}
	feed.Minimum = cmp.Or(scalar(p, keys["min_sources"], func(text string) (int, error) {
		n, err := input.Int(text, 1, MaxRefs)
		if count := len(feed.Sources); err == nil && count > 0 && n > count {
			err = fmt.Errorf("want at most %d, the number of sources", count)
		}
		return n, err
	}), min(p.Defaults.Minimum, len(feed.Sources)))
	p.parseSymbols(keys["symbols"], pair, feed.Sources)
}

func (p *parser) parseBounds(keys map[string]value) price.Bounds {
	b := price.Bounds{
		Min: scalar(p, keys["min"], input.Price),
		Max: scalar(p, keys["max"], input.Price),
	}
	if !b.Max.IsZero() && b.Min.Compare(b.Max) > 0 {
		p.failf(keys["max"], "want at least %s, the value of min", b.Min)
	}
	return b
}

func (p *parser) parseTolerance(text string) (uint64, error) {
	ppm, err := ParsePPM(text)
	return ppm, cmp.Or(err, CheckTolerance(ppm, p.MaxDeviation))
}

// CheckTolerance rejects a tolerance that is set, but too low to have any effect.
func CheckTolerance(ppm, maxDeviation uint64) error {
	if ppm > 0 && ppm < maxDeviation {
		return errors.New("it can only widen GP_MAXDEVIATION: want at least that value")
	}
	return nil
}

func (p *parser) parseThreshold(text string) (uint64, error) {
	ppm, err := ParsePPM(text)
	if err == nil && !p.HasThreshold {
		return 0, errors.New("it overrides GP_DEVIATIONTHRESHOLD, which is unset: set that on every node")
	}
	return ppm, err
}

// ParsePPM parses a positive percentage of at most 100%, and returns it in parts per million.
func ParsePPM(text string) (uint64, error) {
	ppm, err := input.Percent(text)
	if err != nil {
		return 0, err
	}
	if ppm < 1 || ppm > 1_000_000 {
		return 0, errors.New("want a percentage from 0.0001% to 100%")
	}
	return uint64(ppm), nil
}

// parseRefs parses a pair's list of sources. It leaves an empty Ref in place of an invalid item.
func (p *parser) parseRefs(v value, pair price.Pair) (refs []Ref) {
	for i, item := range p.items(v, "[kraken, binance:USDT]") {
		refs = append(refs, scalar(p, item, func(text string) (Ref, error) {
			ref, err := ParseRef(text)
			if err != nil {
				return ref, fmt.Errorf("item %d: %w", i+1, err)
			}
			return ref, cmp.Or(p.checkName(ref, refs), p.checkMarket(ref, pair))
		}))
	}
	return refs
}

// checkName checks that a source exists, and that it isn't among the earlier items of its list.
func (p *parser) checkName(ref Ref, earlier []Ref) error {
	if p.file.Source(ref.Name) == nil && !p.isExchange(ref.Name) {
		known := slices.Concat(slices.Sorted(maps.Keys(p.sourceAt)), slices.Sorted(maps.Keys(p.Exchanges)))
		return fmt.Errorf("unknown source %s: define it under sources, or use one of %s", ref.Name, strings.Join(known, ", "))
	}
	if slices.ContainsFunc(earlier, func(r Ref) bool { return r.Name == ref.Name }) {
		return fmt.Errorf("%s is listed twice, but a source gets only one vote: remove one of the two", ref.Name)
	}
	return nil
}

func (p *parser) isExchange(name string) bool {
	_, ok := p.Exchanges[name]
	return ok
}

// checkMarket checks that the source can have the market, and that the symbols chain: A-B times B-C is A-C.
func (p *parser) checkMarket(ref Ref, pair price.Pair) error {
	custom, quotes := p.file.Source(ref.Name), p.Exchanges[ref.Name]
	switch quote := ref.Market(pair).Quote(); {
	case pair == "":
		return nil
	case ref.Via == pair.Base():
		return fmt.Errorf("%s would price %s in itself: remove :%s", ref, ref.Via, ref.Via)
	case !ref.allows(ref.Market(pair), quotes):
		return fmt.Errorf("%s isn't queried for %s markets: write %s", ref.Name, quote, waysToQuery(ref.Name, pair, quotes))
	case custom == nil || custom.Pair == "" || custom.Pair == ref.Market(pair):
		return nil
	case custom.Pair.Base() == pair.Base():
		return fmt.Errorf("%s returns %s, not %s: write %s:%s to convert it",
			ref.Name, custom.Pair, ref.Market(pair), ref.Name, custom.Pair.Quote())
	}
	return fmt.Errorf("%s returns %s, not %s: use a source that prices %s",
		ref.Name, custom.Pair, ref.Market(pair), pair.Base())
}

// checkUse checks what depends on several parts of the configuration: that GP_SOURCES names real sources,
// that every conversion has a leg, and that no custom source is used for markets that it can't tell apart.
func (p *parser) checkUse() {
	setting := value{key: "GP_SOURCES"}
	for i, ref := range p.Defaults.Sources {
		if err := p.checkName(ref, p.Defaults.Sources[:i]); err != nil {
			p.failf(setting, "%v", err)
		}
	}
	pairs := slices.Concat(p.Pairs, p.file.AllPairs())
	firstMarkets := map[string]price.Pair{}
	for _, feed := range p.file.Needed(pairs, p.Defaults) {
		for _, ref := range feed.Sources {
			p.checkLeg(cmp.Or(p.listAt[feed.Pair], setting), ref, feed.Pair)
			market := ref.Market(feed.Pair)
			first := cmp.Or(firstMarkets[ref.Name], market)
			firstMarkets[ref.Name] = first
			if missing := p.file.Source(ref.Name).missingPlaceholder(first, market); missing != "" {
				p.failf(p.sourceAt[ref.Name], "it would return the same price for %s and %s: "+
					"add %s to its url or path, or define a separate source", first, market, missing)
			}
		}
	}
}

func (p *parser) checkLeg(at value, ref Ref, pair price.Pair) {
	if ref.Via == "" {
		return
	}
	leg := p.file.Leg(ref.Via, pair.Quote(), p.Defaults)
	if leg.IsAverage() {
		p.failf(at, "converting from %s needs %s, but an average can't be a leg: average the converted pair instead", ref.Via, leg.Pair)
	} else if !slices.ContainsFunc(leg.Sources, func(r Ref) bool { return p.checkMarket(r, leg.Pair) == nil }) {
		fix := "add one to GP_SOURCES, such as kraken, or give the pair an entry in the feeds file"
		if entry, ok := p.listAt[leg.Pair]; ok {
			fix = fmt.Sprintf("add one to its entry near line %d", entry.line)
		}
		p.failf(at, "converting from %s needs %s, which has no direct source: %s", ref.Via, leg.Pair, fix)
	}
}
