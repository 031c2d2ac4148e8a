package feeds

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/internal/pool"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	defaultWindow = 30 * time.Minute
	minWindow     = 5 * time.Minute // a shorter average is close to a spot price
	maxWindow     = 24 * time.Hour
)

func (p *parser) parsePool(v value, keys map[string]value, pair price.Pair) *pool.Pool {
	p.require(v, keys, "pool", `"0x..."`)
	p.require(v, keys, "pair", "ACME-ETH")
	p.require(v, keys, "tokens", `{ACME: "0x...", ETH: "0x..."}`)
	if !keys["min_depth"].isSet() {
		p.failf(v, "missing key min_depth: add 'min_depth: 1 %s', then run doctor to see the pool's depth, and choose a value", pair.Base())
	}
	parsed := &pool.Pool{
		Address: scalar(p, keys["pool"], parsePoolAddress),
		Pair:    pair,
		Window:  cmp.Or(scalar(p, keys["window"], parseWindow), defaultWindow),
	}
	parsed.MinDepth = scalar(p, keys["min_depth"], func(text string) (price.Price, error) {
		text, parsed.IsDepthInBase = strings.CutSuffix(strings.ToUpper(text), " "+pair.Base())
		return input.Price(strings.TrimSuffix(text, " "+pair.Quote()))
	})
	if pair != "" && keys["tokens"].isSet() {
		parsed.Base, parsed.Quote = p.parseTokens(keys["tokens"], pair)
	}
	return parsed
}

func parsePoolAddress(text string) (common.Address, error) {
	if len(text) == len("0x")+2*common.HashLength {
		return common.Address{}, errors.New("this is the ID of a Uniswap v4 pool, which has no average: want the address of a v3 pool")
	}
	return parseAddress(text)
}

// parseTokens returns the addresses of a pair's tokens. Each is labeled with its symbol, so their order doesn't matter.
func (p *parser) parseTokens(v value, pair price.Pair) (base, quote common.Address) {
	want := fmt.Sprintf(`want an address for each symbol of the pair, as in {%s: "0x...", %s: "0x..."}`, pair.Base(), pair.Quote())
	if !v.isMapping() {
		p.failf(v, "%s", want)
		return base, quote
	}
	members := p.members(v, maxItems)
	find := func(symbol string) int {
		return slices.IndexFunc(members, func(m value) bool { return strings.EqualFold(m.name, symbol) })
	}
	i, k := find(pair.Base()), find(pair.Quote())
	if i < 0 || k < 0 {
		p.failf(v, "%s", want)
		return base, quote
	}
	return scalar(p, members[i], parseAddress), scalar(p, members[k], parseAddress)
}

func parseWindow(text string) (time.Duration, error) {
	window, err := input.Duration(text)
	if err != nil || window < minWindow || window > maxWindow {
		return 0, errors.New("want a duration from 5m to 24h, such as 30m")
	}
	return window.Truncate(time.Second), nil
}
