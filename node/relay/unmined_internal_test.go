package relay

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"

	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/forge"
	"github.com/gossip-price/gossip-price/test/skip"
)

// shownTips are the tips that an RPC reports, in gwei. Without a median, it doesn't support eth_feeHistory.
type shownTips struct{ suggested, low, median hexutil.Uint64 }

// neverMine is the RPC of a chain whose blocks are a third full, and never include the relay's transactions.
func (tips shownTips) neverMine(c *call) rpcResponse {
	switch c.Method {
	case sendMethod:
		return lose(c)
	case "eth_maxPriorityFeePerGas":
		return result(tips.suggested * gwei)
	case "eth_feeHistory":
		if tips.median == 0 {
			return reject("method not found")(c)
		}
		tip := tips.low
		if string(c.Params[2]) == "[50]" {
			tip = tips.median
		}
		return result(map[string]any{
			"oldestBlock":  "0x1",
			"reward":       slices.Repeat([][]hexutil.Uint64{{tip * gwei}}, 5),
			"gasUsedRatio": slices.Repeat([]float64{0.33}, 5),
		})
	}
	return c.pass()
}

func TestUnminedPushNamesFeeLimitOnlyIfOthersPayMore(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	for name, test := range map[string]struct {
		tips  shownTips
		named bool
	}{
		"every tip is too high":  {shownTips{60, 60, 60}, true},
		"the suggestion lags":    {shownTips{1, 60, 60}, true},
		"only bundles are cheap": {shownTips{1, 1, 60}, true},
		"no fee history":         {shownTips{suggested: 60}, true},
		"absurd suggestion":      {shownTips{1000, 1, 2}, false},
		"gas is cheap":           {shownTips{1, 1, 2}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				r := w.startWithRPC(test.tips.neverMine)
				w.deliver("3000", r)
				if got := r.checkChain().Detail; strings.Contains(got, "GP_RELAYMAXFEE is 50") != test.named {
					w.t.Errorf("chain check = %q, want the limit named: %t", got, test.named)
				}
			})
		})
	}
}

func TestSpareWarnsUntilOneOfItsTransactionsIsMined(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	pool := new(providerPool)
	pool.holding.Store(true)
	for name, test := range map[string]struct {
		rpc     rpcHandler
		setting string
	}{
		"lost":   {on(sendMethod, lose), "GP_RELAYRPC"},
		"held":   {on(sendMethod, pool.send), "GP_RELAYRPC"},
		"outbid": {shownTips{60, 60, 60}.neverMine, "GP_RELAYMAXFEE"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				takeTurns := func(o *Options) { o.Others = forge.Addresses(w.payers[:2]) }
				spare, other := w.startWithRPC(test.rpc, takeTurns), w.start(w.secondPayer, takeTurns)
				for i := 0; i < 50 && len(spare.rpc.sent()) < 3; i++ {
					w.deliver(strconv.Itoa(4000+100*i), spare, other)
				}
				w.wait(idleInterval + settle)
				spare.expectReady("while the other relay delivers")
				spare.expectChain(health.Warning, "not mined", test.setting)
				expectContains(w.t, spare.log.String(), notPushed, test.setting)
				other.expectNoWarning()

				other.stop()
				spare.rpc.set(passThrough)
				w.deliver("3000", spare)
				w.wait(settle)
				spare.expectChain(health.OK)
			})
		})
	}
}

func TestLosingARaceCausesNoWarning(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	for name, rpc := range map[string]rpcHandler{
		"mined too late":                  on(sendMethod, slow(2*time.Second)),
		"dropped because it would revert": twice(lose),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				loser, winner := w.startWithRPC(rpc), w.start(w.secondPayer)
				for i := range 4 {
					w.deliver(strconv.Itoa(3000+100*i), loser, winner)
					w.skip(idleInterval)
					loser.expectChain(health.OK)
				}
				if sent := len(loser.rpc.sent()); sent < 3 {
					w.t.Errorf("sent %d transactions, want at least 3", sent)
				}
				loser.expectNoWarning()
			})
		})
	}
}

func TestHeldPushNamesFeeLimitOnceTipsRise(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	with(t, func(w *world) {
		r := w.startWithRPC(shownTips{1, 1, 1}.neverMine)
		w.deliver("3000", r)
		w.wait(time.Minute) // by now, most attempts repeat the last bid
		r.rpc.set(func(c *call) rpcResponse {
			if c.Method == sendMethod {
				return reject("replacement transaction underpriced")(c)
			}
			return shownTips{60, 60, 60}.neverMine(c)
		})
		w.wait(settle)
		expectContains(w.t, r.checkChain().Detail, "GP_RELAYMAXFEE is 50")
	})
}
