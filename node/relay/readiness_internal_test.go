package relay

import (
	"crypto/rand"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// usualDeliveryTime is that of a relay that is alone, with blocks of a second and an RPC that answers at
// once.
const usualDeliveryTime = 23 * time.Second

// moveEachSecond gives relays a price each second, of which each is due.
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
	withEachContract(t, func(w *world) {
		r := w.start()
		w.wait(time.Second)
		r.give(w.row("3000"))
		w.wait(busyInterval + time.Second/2)
		w.stalled.Store(true) // the last block has the transaction
		for range 10 {
			isWell := len(r.Ready()) == 0 || r.log.count(allIsWell) > 0
			if isWell && w.latest("ETH-USD") == "none" {
				w.t.Fatalf("all is well, and readers get no price:\n%s", r.log)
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

// A relay that starts does not know for how long a price has been due.
func TestNotReadyAfterRestartWhileBehind(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		w.startReady().stop()
		r := w.startIn(on(sendMethod, lose))
		w.moveEachSecond(settle, func() {
			if len(r.Ready()) == 0 {
				w.t.Fatal("ready")
			}
		}, r)
	})
}

// In these tests something is due all the time.
func TestGoodWeatherNeverFlaps(t *testing.T) {
	t.Parallel()
	alreadyKnown := func(words string) weather {
		return on(sendMethod, func(c *call) answer {
			c.pass()
			return refuse(words)(c)
		})
	}
	for name, good := range map[string]weather{
		"fine":          fine,
		"slow":          slow(2500 * time.Millisecond),
		"already known": alreadyKnown("already known"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, newContract, func(w *world) {
				r := w.startReady()
				r.rpc.set(good)
				w.moveEachSecond(time.Minute, func() { r.expectReady("while prices move") }, r)
				r.expectNoWarning()
				if r.log.count(allIsWell) != 1 || r.log.count(`msg="transaction sent"`) < 4 {
					w.t.Error(r.log)
				}
			})
		})
	}
}

// Neither new rounds nor new tries start the allowed time again, and the log stays short.
func TestBadWeather(t *testing.T) {
	t.Parallel()
	chatty := func(c *call) answer {
		letters := strings.Map(func(r rune) rune { return 'a' + r%26 }, rand.Text())
		return refuse("no, ticket " + letters)(c)
	}
	hang := slow(24 * time.Hour)
	for name, test := range map[string]struct {
		weather weather
		says    string
	}{
		"lost":           {on(sendMethod, lose), "but is not mined"},
		"refused":        {on(sendMethod, refuse("limit exceeded")), "send transaction: limit exceeded"},
		"in new words":   {on(sendMethod, chatty), "no, ticket"},
		"nonce":          {on(sendMethod, refuse("nonce too low")), "nonce too low"},
		"funds":          {on(sendMethod, refuse("insufficient funds for gas")), "fund the relay account 0x"},
		"signature":      {on(sendMethod, refuse("Wrong chainId")), "for chain 1337"},
		"sending hangs":  {on(sendMethod, hang), "the RPC has not accepted"},
		"all hangs":      {hang, "the RPC is not responding"},
		"no block":       {on("eth_getBlockByNumber", func(*call) answer { return result(nil) }), "get latest block"},
		"too many calls": {respond(http.StatusTooManyRequests, "no project "+apiKey), "429"},
		"HTML":           {respond(http.StatusOK, "<html>Sign in</html>"), "HTML instead of JSON"},
		"HTML of a 502":  {respond(http.StatusBadGateway, "<html>Oh</html>"), "502 Bad Gateway with HTML"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, newContract, func(w *world) {
				r := w.startReady()
				r.rpc.set(test.weather)
				w.moveEachSecond(usualDeliveryTime+time.Second, func() {}, r)
				w.moveEachSecond(settle, func() { r.expectMissing("while prices move") }, r)
				r.expectMissing("at the end", test.says)
				if r.log.count("WARN") > 5 || r.log.count(allIsWell) != 1 || r.log.count(apiKey) > 0 {
					w.t.Error(r.log)
				}
				r.rpc.set(fine)
				w.skip(pollTimeout)
				w.deliver("3100", r)
				r.expectReady("in good weather")
			})
		})
	}
}

func TestMissingPriceIsDescribed(t *testing.T) {
	t.Parallel()
	withEachContract(t, func(w *world) {
		r := w.startReady()
		r.rpc.set(on(sendMethod, refuse("not in your plan")))
		r.give(w.row("3030"))
		r.stayReady(usualDeliveryTime - 2*time.Second)
		expectWords(w.t, fmt.Sprint(r.Checks()), "chain warning", "not in your plan")
		w.wait(4 * time.Second)
		r.expectMissing("after the allowed time", "ETH-USD price is 35s old", "1.00% off", "not in your plan")
		w.deliver("3001", r)
		r.expectReady("when the price has come back")
	})
}

func TestChainStandsStill(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(*world, *running){
		"no blocks": func(w *world, _ *running) { w.stalled.Store(true) },
		"old head": func(w *world, r *running) {
			old := result(hexutil.Big(*w.head().Number)).Result
			r.rpc.set(on("eth_getBlockByNumber", func(c *call) answer {
				c.Params[0] = old
				return c.pass()
			}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			with(t, newContract, func(w *world) {
				r := w.startReady()
				stop(w, r)
				w.moveEachSecond(usualDeliveryTime+2*busyInterval, func() {}, r)
				r.expectMissing("without new blocks", "a stalled chain")
			})
		})
	}
}

func TestNodesSendNothingNew(t *testing.T) {
	t.Parallel()
	withEachContract(t, func(w *world) {
		r := w.startReady()
		w.skip(r.Heartbeat + testMaxAge*time.Second - settle)
		r.expectReady("within heartbeat and maxAge")
		w.wait(usualDeliveryTime + time.Second)
		r.expectMissing("after that", "ETH-USD price is 1h1m54s old", "the nodes are not sending new prices")
		r.give(w.row("3000"))
		r.expectMissing("while the next price is on its way")
		w.wait(settle)
		r.expectReady("when it has arrived")
	})
}

func TestPairThatNoNodeHas(t *testing.T) {
	t.Parallel()
	withEachContract(t, func(w *world) {
		r := w.start(func(o *Options) { o.Pairs = []price.Pair{"ETH-USD", "XYZ-USD"} })
		w.deliver("3000", r)
		w.wait(usualDeliveryTime)
		w.expect("the other pair", "3000.00", 1)
		r.expectMissing("without the pair", "XYZ-USD has no on-chain price", "GP_PAIRS")
	})
}

// The relay is ready, because the contract is well. It still says that it can't pay.
func TestAnotherRelayDelivers(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		key, err := signing.GenerateKey()
		w.check(err)
		poor := w.start(func(o *Options) { o.Key = key })
		w.deliver("3000", poor)
		poor.expectMissing("alone", "fund the relay account "+key.String())
		other := w.start()
		w.deliver("3000", poor, other)
		w.deliver("3000", poor, other)
		w.moveEachSecond(time.Minute, func() { poor.expectReady("beside the other") }, poor, other)
		expectWords(w.t, fmt.Sprint(poor.Checks()), "chain warning", "fund the relay account "+key.String())
		if poor.log.count(allIsWell) != 1 || poor.log.count(notPushed) > 3 {
			w.t.Error(poor.log)
		}
	})
}

// While nothing is due, one failed poll is no alarm. A relay that stays blind can't vouch for the contract.
func TestOutageWhileNothingIsDue(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		r := w.startReady()
		r.rpc.set(respond(http.StatusTooManyRequests, ""))
		w.skip(idleInterval)
		r.stayReady(settle)
		w.wait(usualDeliveryTime)
		r.expectMissing("blind", "has been unreadable for", "429")
		before := len(r.rpc.received("eth_chainId"))
		w.skip(50 * time.Minute)
		if polls := len(r.rpc.received("eth_chainId")) - before; polls < 50 || polls > 55 {
			w.t.Errorf("%d polls in 50 minutes", polls)
		}
		r.rpc.set(fine)
		w.skip(idleInterval + time.Second)
		r.expectReady("after the outage")
	})
}

func TestOutageAtStart(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		r := w.startIn(respond(http.StatusTooManyRequests, ""))
		w.skip(time.Hour)
		r.expectMissing("in the outage", "429")
		if asked := len(r.rpc.received("eth_chainId")); asked < 60 || asked > 70 || r.log.count("WARN") > 7 {
			w.t.Errorf("asked %d times in an hour:\n%s", asked, r.log)
		}
	})
}

func TestChainChangesUnderRelay(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		r := w.startReady()
		r.rpc.set(on("eth_chainId", func(*call) answer { return result("0xa") }))
		w.deliver("3100", r)
		w.expect("on another chain", "3000.00", 1)
		r.expectMissing("on another chain", "changed from 1337 to 10")
	})
}

func TestNoContract(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		r := w.start(func(o *Options) { o.Contract = w.payers[2].Address() })
		w.wait(2 * time.Second)
		r.expectMissing("at once", "no contract at GP_RELAYCONTRACT", "on chain 1337")
	})
}

// The RPC names another id than its chain has, and is then mended.
func TestWrongChainIDAtStart(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		wrongID := on("eth_chainId", func(*call) answer { return result("0xa") })
		r := w.startIn(wrongID)
		w.deliver("3000", r)
		r.expectMissing("with the wrong id", "for chain 10", "1337")
		r.rpc.set(fine)
		w.deliver("3000", r)
		r.expectReady("with the right id")

		// Once the chain has taken a transaction, no refusal moves the relay to another id.
		r.rpc.set(on(sendMethod, refuse("invalid chain id")))
		w.deliver("3100", r)
		r.rpc.set(wrongID)
		w.wait(settle)
		r.expectMissing("on another chain", "changed from 1337 to 10")
	})
}

// The next transaction is under way, and the last one is not said to be waiting.
func TestMinedTransactionIsNoReason(t *testing.T) {
	t.Parallel()
	with(t, newContract, func(w *world) {
		r := w.start()
		r.give(w.row("3000"))
		w.wait(busyInterval + time.Second)
		r.rpc.set(on("eth_estimateGas", slow(time.Hour)))
		w.deliver("3100", r)
		w.wait(usualDeliveryTime)
		w.expect("while the estimate hangs", "3000.00", 1)
		r.expectMissing("while the estimate hangs", "the RPC has not accepted")
	})
}

// The JSON log names the account that pays for gas. A signing.Key would be encoded as {}.
func TestJSONLogNamesThePayer(t *testing.T) {
	t.Parallel()
	withEachContract(t, func(w *world) {
		log := new(logBook)
		w.start(func(o *Options) { o.Log = slog.New(slog.NewJSONHandler(log, nil)) })
		w.wait(time.Second)
		expectWords(w.t, log.String(), `"pays":"`+w.payers[0].Address().String()+`"`)
	})
}
