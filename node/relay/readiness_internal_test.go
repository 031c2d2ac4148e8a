package relay

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/skip"
)

// usualDeliveryTime is the delivery time of a single relay, with one-second blocks and an instant RPC.
const usualDeliveryTime = 23 * time.Second

// moveEachSecond gives the relays a new price every second, each far enough from the last to be due.
func (w *world) moveEachSecond(d time.Duration, after func(), relays ...*running) {
	for range d / time.Second {
		row := w.row(strconv.FormatInt(4000+100*(time.Now().Unix()%3600), 10))
		for _, r := range relays {
			r.give(row)
		}
		w.wait(time.Second)
		after()
	}
}

func TestNotReadyBeforeFirstPrice(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.start()
		w.wait(time.Second)
		r.give(w.row("3000"))
		w.wait(busyInterval + time.Second/2)
		w.stalled.Store(true) // the last block has the transaction
		for range 10 {
			claimsHealthy := len(r.Ready()) == 0 || r.log.count(upToDate) > 0
			if claimsHealthy && w.latest("ETH-USD") == "none" {
				w.t.Fatalf("the relay reports healthy while the contract has no price for readers:\n%s", r.log)
			}
			w.wait(time.Second)
		}
		w.stalled.Store(false)
		w.wait(settle)
		w.expect("with blocks", "3000.00", 1)
		r.expectReady("with blocks")
		r.expectNoWarning()
	})
}

// A relay that has just started can't know how long a price has been due.
func TestNotReadyAfterRestartWhileBehind(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		w.startReady().stop()
		r := w.startWithRPC(on(sendMethod, lose))
		w.moveEachSecond(settle, func() {
			if len(r.Ready()) == 0 {
				w.t.Fatalf("the relay is ready while the contract is behind:\n%s", r.log)
			}
		}, r)
	})
}

// A price is due at all times, but each one arrives, so the relay must stay ready.
func TestReadinessDoesNotFlapWhilePricesArrive(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	alreadyKnown := func(message string) rpcHandler {
		return on(sendMethod, func(c *call) rpcResponse {
			c.pass()
			return reject(message)(c)
		})
	}
	for name, handler := range map[string]rpcHandler{
		"no fault":      passThrough,
		"slow":          slow(2500 * time.Millisecond),
		"already known": alreadyKnown("already known"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				r := w.startReady()
				r.rpc.set(handler)
				w.moveEachSecond(time.Minute, func() { r.expectReady("while prices move") }, r)
				r.expectNoWarning()
				if r.log.count(upToDate) != 1 || r.log.count(`msg="transaction sent"`) < 4 {
					w.t.Errorf("want %q logged once, and at least 4 transactions sent:\n%s", upToDate, r.log)
				}
			})
		})
	}
}

// Neither new rounds nor retries reset the delivery deadline, and the log stays short.
func TestRPCFaultsFailReadinessUntilFixed(t *testing.T) {
	t.Parallel()
	chatty := func(c *call) rpcResponse {
		letters := strings.Map(func(r rune) rune { return 'a' + r%26 }, rand.Text())
		return reject("no, ticket " + letters)(c)
	}
	hang := slow(24 * time.Hour)
	for name, test := range map[string]struct {
		handler  rpcHandler
		wantText string
	}{
		"lost":             {on(sendMethod, lose), "but is not mined"},
		"rejected":         {on(sendMethod, reject("limit exceeded")), "send transaction: limit exceeded"},
		"varying message":  {on(sendMethod, chatty), "no, ticket"},
		"nonce":            {on(sendMethod, reject("nonce too low")), "nonce too low"},
		"funds":            {on(sendMethod, reject("insufficient funds for gas")), "fund the relay account 0x"},
		"signature":        {on(sendMethod, reject("Wrong chainId")), "for chain 1337"},
		"send hangs":       {on(sendMethod, hang), "the RPC has not accepted"},
		"everything hangs": {hang, "the RPC is not responding"},
		"no block":         {on("eth_getBlockByNumber", func(*call) rpcResponse { return result(nil) }), "get latest block"},
		"rate limited":     {respond(http.StatusTooManyRequests, "no project "+apiKey), "429"},
		"HTML":             {respond(http.StatusOK, "<html>Sign in</html>"), "HTML instead of JSON"},
		"HTML with 502":    {respond(http.StatusBadGateway, "<html>Oh</html>"), "502 Bad Gateway with HTML"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if name != "lost" && name != "rate limited" {
				skip.UnlessSlow(t)
			}
			with(t, func(w *world) {
				r := w.startReady()
				r.rpc.set(test.handler)
				w.moveEachSecond(usualDeliveryTime+time.Second, func() {}, r)
				w.moveEachSecond(settle, func() { r.expectNotReady("while prices move") }, r)
				r.expectNotReady("at the end", test.wantText)
				if r.log.count("WARN") > 5 || r.log.count(upToDate) != 1 || r.log.count(apiKey) > 0 {
					w.t.Errorf("want at most 5 warnings, %q logged once, and no API key:\n%s", upToDate, r.log)
				}
				r.rpc.set(passThrough)
				w.skip(pollTimeout)
				w.deliver("3100", r)
				r.expectReady("after the fault")
			})
		})
	}
}

func TestOverduePriceIsReportedWithAgeAndCause(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady()
		r.rpc.set(on(sendMethod, reject("not in your plan")))
		r.give(w.row("3030"))
		r.stayReady(usualDeliveryTime - 2*time.Second)
		expectContains(w.t, fmt.Sprint(r.Checks()), "chain warning", "not in your plan")
		w.wait(4 * time.Second)
		r.expectNotReady("after the allowed time", "ETH-USD", "35s old", "1.00% off", "not in your plan")
		w.deliver("3001", r)
		r.expectNotReady("when the price has come back", "missed a move")
		w.skip(testMaxAge * time.Second)
		w.deliver("3001", r)
		r.expectReady("when the move has expired")
	})
}

func TestStalledChainFailsReadiness(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(*world, *running){
		"no blocks": func(w *world, _ *running) { w.stalled.Store(true) },
		"old head": func(w *world, r *running) {
			old := result(hexutil.Big(*w.head().Number)).Result
			r.rpc.set(on("eth_getBlockByNumber", func(c *call) rpcResponse {
				c.Params[0] = old
				return c.pass()
			}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, func(w *world) {
				r := w.startReady()
				stop(w, r)
				w.moveEachSecond(usualDeliveryTime+2*busyInterval, func() {}, r)
				r.expectNotReady("without new blocks", "a stalled chain")
			})
		})
	}
}

func TestSilentNodesFailReadiness(t *testing.T) {
	t.Parallel()
	skip.UnlessSlow(t)
	with(t, func(w *world) {
		r := w.startReady()
		w.skip(r.Heartbeat + testMaxAge*time.Second - settle)
		r.expectReady("within heartbeat and maxAge")
		w.wait(usualDeliveryTime + time.Second)
		r.expectNotReady("after that", "ETH-USD", "1h1m54s", "not sending")
		r.give(w.row("3000"))
		r.expectNotReady("while the next price is on its way")
		w.wait(settle)
		r.expectReady("when it has arrived")
	})
}

func TestUnsignedPairFailsReadiness(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.start(func(o *Options) { o.Pairs = []price.Pair{"ETH-USD", "XYZ-USD"} })
		w.deliver("3000", r)
		w.wait(usualDeliveryTime)
		w.expect("the other pair", "3000.00", 1)
		r.expectNotReady("without the pair", "XYZ-USD has no on-chain price", "GP_PAIRS")
	})
}

// The unfunded relay is ready because the contract is up to date, but it still warns that it can't pay.
func TestUnfundedRelayIsReadyIfAnotherDelivers(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	with(t, func(w *world) {
		key, err := signing.GenerateKey()
		w.check(err)
		unfunded := w.start(func(o *Options) { o.Key = key })
		w.deliver("3000", unfunded)
		unfunded.expectNotReady("alone", "fund the relay account "+key.String())
		other := w.start()
		w.deliver("3000", unfunded, other)
		w.deliver("3000", unfunded, other)
		w.moveEachSecond(time.Minute, func() { unfunded.expectReady("beside the other") }, unfunded, other)
		expectContains(w.t, fmt.Sprint(unfunded.Checks()), "chain warning", "fund the relay account "+key.String())
		if unfunded.log.count(upToDate) != 1 || unfunded.log.count(notPushed) > 3 {
			w.t.Errorf("want %q logged once, and %q at most 3 times:\n%s", upToDate, notPushed, unfunded.log)
		}
	})
}

// While nothing is due, one failed poll doesn't affect readiness. A relay that keeps failing to read the contract
// can't vouch for it.
func TestIdleRelayToleratesOnlyShortRPCOutage(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady()
		r.rpc.set(respond(http.StatusTooManyRequests, ""))
		w.skip(idleInterval)
		r.stayReady(settle)
		w.wait(usualDeliveryTime)
		r.expectNotReady("during the outage", "has been unreadable for", "429")
		before := len(r.rpc.received("eth_chainId"))
		w.skip(50 * time.Minute)
		if polls := len(r.rpc.received("eth_chainId")) - before; polls < 50 || polls > 55 {
			w.t.Errorf("polls in 50 minutes = %d, want 50 to 55", polls)
		}
		r.rpc.set(passThrough)
		w.skip(idleInterval + time.Second)
		r.expectReady("after the outage")
	})
}

func TestRPCOutageAtStartBacksOff(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.startWithRPC(respond(http.StatusTooManyRequests, ""))
		w.skip(time.Hour)
		r.expectNotReady("in the outage", "429")
		if requests := len(r.rpc.received("eth_chainId")); requests < 60 || requests > 70 || r.log.count("WARN") > 7 {
			w.t.Errorf("requests in an hour = %d, want 60 to 70 and at most 7 warnings:\n%s", requests, r.log)
		}
	})
}

func TestChainIDChangeStopsPushing(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady()
		r.rpc.set(on("eth_chainId", func(*call) rpcResponse { return result("0xa") }))
		w.wait(idleInterval) // until then, the other chain would reject the signature
		w.deliver("3100", r)
		w.expect("on another chain", "3000.00", 1)
		r.expectNotReady("on another chain", "chain 10 instead of 1337")
	})
}

func TestMissingContractFailsReadiness(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.start(func(o *Options) { o.Contract = w.payers[2].Address() })
		w.wait(2 * time.Second)
		r.expectNotReady("at once", "no contract at GP_RELAYCONTRACT", "on chain 1337")
	})
}

func TestUnsupportedContractFailsReadinessAndNamesTheChangelog(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		w.create("../../test/released/testdata/0609fee/contracts/GossipPrice.json")
		r := w.start()
		w.wait(2 * time.Second)
		r.expectNotReady("at once", "see CHANGELOG.md")
	})
}

func TestRelayPushesToTheLastReleasesContractWithoutAFeed(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		w.create("../../test/released/testdata/4d813ca/contracts/GossipPrice.json")
		r := w.startReady()
		w.asOwner("pause", "ETH-USD")
		r.give(w.row("1"))
		w.asOwner("resume", "ETH-USD")
		w.wait(idleInterval)
		r.expectNotReady("after the resume", "has withdrawn the rounds")
		w.deliver("3100", r)
		if got := w.latest("ETH-USD"); got != "3100.00" {
			t.Errorf("price = %s, want 3100.00", got)
		}
		r.expectReady("after a new price")
	})
}

func TestPairWithoutAFeedFailsReadinessAndCostsNothing(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		both := []price.Pair{"BTC-USD", "ETH-USD"}
		w.feeds["BTC-USD"] = true
		r := w.start(func(o *Options) { o.Pairs = both })
		r.give(w.rows(3000, both)...)
		w.wait(2 * settle)
		w.expect("without the other feed", "3001.00", 1)
		expectContains(w.t, fmt.Sprint(r.Ready()), "has no feed", "--feeds-for BTC-USD")
		if estimates := len(r.rpc.received("eth_estimateGas")); estimates > 2 {
			t.Errorf("got %d gas estimates, want only those of the first push", estimates)
		}
		w.asOwner("addFeed", "BTC-USD", uint8(8))
		w.wait(idleInterval)
		r.expectAllPairs()
		r.expectReady("with the feed")
	})
}

// The RPC reports the wrong chain ID at first, and is then fixed.
func TestRelayRecoversFromWrongChainIDAtStart(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		wrongID := on("eth_chainId", func(*call) rpcResponse { return result("0xa") })
		r := w.startWithRPC(wrongID)
		w.deliver("3000", r)
		r.expectNotReady("with the wrong id", "for chain 10", "1337")
		r.rpc.set(passThrough)
		w.deliver("3000", r)
		r.expectReady("with the right id")

		// Once the chain has accepted a transaction, no rejection makes the relay adopt another chain ID.
		r.rpc.set(on(sendMethod, reject("invalid chain id")))
		w.deliver("3100", r)
		r.rpc.set(wrongID)
		w.wait(2 * idleInterval)
		r.expectNotReady("on another chain", "chain 10 instead of 1337")
	})
}

// While the next transaction's estimate hangs, the relay must not report the previous one as pending.
func TestMinedTransactionIsNotBlamedForDelay(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.start()
		r.give(w.row("3000"))
		w.wait(busyInterval + time.Second)
		r.rpc.set(on("eth_estimateGas", slow(time.Hour)))
		w.deliver("3100", r)
		w.wait(usualDeliveryTime)
		w.expect("while the estimate hangs", "3000.00", 1)
		r.expectNotReady("while the estimate hangs", "the RPC has not accepted")
	})
}

// The JSON log names the account that pays for gas. A signing.Key would be encoded as {}.
func TestJSONLogNamesThePayer(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		log := new(logBuffer)
		w.start(func(o *Options) { o.Log = slog.New(slog.NewJSONHandler(log, nil)) })
		w.wait(time.Second)
		expectContains(w.t, log.String(), `"pays":"`+w.payers[0].Address().String()+`"`)
	})
}

// The contract never stores a price of 0, so only a faulty provider reports one. The relay must not divide by it.
func TestZeroPriceFromAFaultyProviderIsAReadError(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady()
		selector := hexutil.Encode(crypto.Keccak256([]byte("status(string[])"))[:4])
		r.rpc.set(on("eth_call", func(c *call) rpcResponse {
			response := c.pass()
			if !strings.Contains(string(c.Params[0]), selector) {
				return response
			}
			var output hexutil.Bytes
			w.check(json.Unmarshal(response.Result, &output))
			clear(output[64:96]) // the first price follows the array's offset and length
			return result(output)
		}))
		w.wait(idleInterval + 2*r.snapshot().deliveryTime)
		r.expectNotReady("with a price of 0", "the RPC reports a price of 0 for ETH-USD")
		r.rpc.set(passThrough)
		w.wait(2 * idleInterval)
		r.expectReady("after the provider has recovered")
	})
}
