package feeds

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/internal/pool"
	"github.com/gossip-price/gossip-price/global/price"
)

// Source is a custom source: a JSON API, a contract or a pool. Its URL, body and JSONPath expressions may contain
// {BASE}, {QUOTE}, {base} and {quote}.
type Source struct {
	Pair   price.Pair    // the only market that the source serves; empty if it has placeholders instead
	MaxAge time.Duration // of the price or the chain's latest block
	Bounds price.Bounds  // of the source's own price, before any conversion
	Cap    price.Cap     // likewise, and applied after Bounds
	// Refresh is the period for which a response is reused. If it is 0, the source is queried in every attempt.
	Refresh time.Duration
	MaxHalt time.Duration // the longest time without a price that a halt can explain

	Reading
	// A source on a chain has a ChainID, and either a Contract or a Pool. A JSON API has none of them.
	ChainID  uint64
	Contract *Contract
	Pool     *pool.Pool

	kind     sourceKind
	template Request // with each ${NAME} unexpanded, so that a secret can be rotated
	secrets  *secrets
	// Whether the price is the same for every base, or for every quote. Both are false for an invalid source.
	ignoresBase, ignoresQuote bool
}

// sourceKind is one of the kinds of custom source.
type sourceKind int

const (
	apiSource sourceKind = iota
	contractSource
	poolSource
)

// kindOf tells a source's kind from its keys. Several keys give each kind away, so that a missing one is reported as such.
func (p *parser) kindOf(v value) sourceKind {
	hasAny := func(names ...string) bool {
		return slices.ContainsFunc(p.members(v, maxItems), func(m value) bool { return slices.Contains(names, m.name) })
	}
	switch {
	case hasAny("pool", "tokens", "min_depth"):
		return poolSource
	case hasAny("rpc", "contract", "call"):
		return contractSource
	}
	return apiSource
}

// sharedKeys are the keys that every kind of source takes.
var sharedKeys = append([]string{"headers", "max_age", "refresh", "pair"}, limitKeys...)

// keys returns the keys that a kind of source takes besides sharedKeys.
func (k sourceKind) keys() []string {
	reading := []string{"price", "bid", "ask", "exponent", "decimals", "invert", "time", "timezone", "halt_if", "max_halt"}
	switch k {
	case poolSource:
		return []string{"rpc", "chain_id", "pool", "tokens", "window", "min_depth"}
	case contractSource:
		return append([]string{"rpc", "chain_id", "contract", "call", "args"}, reading...)
	}
	return append([]string{"url", "body"}, reading...)
}

// addSource parses a member of the sources section. It adds even an invalid source, so that the pairs that use
// it aren't reported as well.
func (p *parser) addSource(v value) {
	name := strings.ToLower(v.name)
	switch {
	case p.isExchange(name):
		p.addExchange(v, name)
		return
	case p.file.sources[name] != nil:
		p.failf(v, "there already is a source with this name: choose another")
	case !sourceName.MatchString(name):
		p.failf(v, "want a name of up to 32 letters, digits, - and _, starting with a letter")
	}
	kind := p.kindOf(v)
	keys := p.fields(v, slices.Concat(kind.keys(), sharedKeys)...)
	s := &Source{
		kind:     kind,
		template: p.parseRequest(kind, cmp.Or(keys["url"], keys["rpc"]), keys["headers"], keys["body"]),
		secrets:  p.secrets,
		Pair:     scalar(p, keys["pair"], input.Pair),
		Bounds:   p.parseBounds(keys),
	}
	s.Cap = p.parseCap(v, keys, s.Bounds)
	p.parseDurations(keys, s)
	switch kind {
	case apiSource:
		p.parseAPI(v, keys, s)
	case contractSource:
		s.ChainID, s.Contract = p.parseChain(v, keys), p.parseContract(v, keys)
		s.Reading = p.parseReading(v, keys, parseWordPath)
		p.checkDated(keys["call"], s.Reading)
	case poolSource:
		s.ChainID, s.Pool = p.parseChain(v, keys), p.parsePool(v, keys, s.Pair)
	}
	p.file.sources[name], p.sourceAt[name] = s, v
}

// addExchange parses a member of the sources section that is named after a built-in exchange.
func (p *parser) addExchange(v value, name string) {
	keys := p.members(v, maxItems)
	isCap := func(key value) bool { return key.name == "cap" }
	isCustom := func(key value) bool { return key.name == "url" || key.name == "rpc" }
	if i := slices.IndexFunc(keys, isCap); i >= 0 && !slices.ContainsFunc(keys, isCustom) {
		p.failf(keys[i], "a built-in exchange has no cap: under pairs, add a line such as 'USDC-USD: {cap: 1.04}'")
		return
	}
	if len(keys) != 1 || keys[0].name != "max_age" || p.file.maxAges[name] != 0 {
		p.failf(v, "there already is a source with this name: choose another, or set only the exchange's max_age")
		return
	}
	p.file.maxAges[name] = scalar(p, keys[0], parseDuration)
}

const (
	// defaultMaxAge is the max_age of a source that is queried in every round.
	defaultMaxAge = 2 * time.Minute
	// defaultMaxHalt covers Easter, when European markets close from Thursday evening to Tuesday morning.
	defaultMaxHalt = 5 * 24 * time.Hour
)

func (p *parser) parseDurations(keys map[string]value, s *Source) {
	s.Refresh = scalar(p, keys["refresh"], parseDuration)
	// A metered API may update as rarely as it is queried, so a price can be a period old when it arrives.
	s.MaxAge = cmp.Or(scalar(p, keys["max_age"], parseDuration), 2*s.Refresh+defaultMaxAge)
	s.MaxHalt = cmp.Or(scalar(p, keys["max_halt"], parseDuration), defaultMaxHalt)
	if s.MaxAge < s.Refresh {
		p.failf(keys["max_age"], "a price would expire before the next refresh: want at least %s", keys["refresh"].node.Value)
	}
	if keys["max_halt"].isSet() && !keys["halt_if"].isSet() {
		p.failf(keys["max_halt"], "it has no effect without halt_if: add that, or remove this key")
	}
}

// require reports a missing key of the mapping v.
func (p *parser) require(v value, keys map[string]value, key, example string) {
	if !keys[key].isSet() {
		p.failf(v, "missing key %s: add a line such as '%s: %s'", key, key, example)
	}
}

func (p *parser) parseAPI(v value, keys map[string]value, s *Source) {
	p.require(v, keys, "url", "https://api.example.com/price/{base}")
	if !keys["bid"].isSet() && !keys["ask"].isSet() {
		p.require(v, keys, "price", "$.data.price")
	}
	s.Reading = p.parseReading(v, keys, parsePath)
	if r, err := s.Request(); err == nil && s.Bid != "" { // a variable may contain placeholders too
		text := strings.ToLower(r.URL + r.Body + s.Bid)
		s.ignoresBase, s.ignoresQuote = !strings.Contains(text, "{base}"), !strings.Contains(text, "{quote}")
	}
	if s.ignoresBase && s.ignoresQuote {
		p.require(v, keys, "pair", "ACME-USD")
	}
}

// missingPlaceholder returns the placeholder that the source would need to tell two markets apart, if any. s
// may be nil.
func (s *Source) missingPlaceholder(a, b price.Pair) string {
	switch {
	case s == nil || s.Pair != "":
		return ""
	case a.Base() != b.Base() && s.ignoresBase:
		return "{BASE}"
	case a.Quote() != b.Quote() && s.ignoresQuote:
		return "{QUOTE}"
	}
	return ""
}

func parseDuration(text string) (time.Duration, error) {
	age, err := input.Duration(text)
	if err != nil || age < time.Second || age > 366*24*time.Hour {
		return 0, errors.New("want a duration from 1s to 366d, such as 5m or 26h")
	}
	return age, nil
}
