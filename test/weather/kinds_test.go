//go:build slow

package weather_test

import (
	"net/http"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"
)

// kind is a kind of weather, and what is right in it.
type kind struct {
	name string

	firstRelease bool          // the contract is that of the first release
	batch        bool          // the relay has all pairs of the network, not only one
	fromStart    bool          // the relay starts in this weather; else in good weather
	maxAge       time.Duration // of the contract; 0: a round and a minute

	gateway http.HandlerFunc // answers in place of the RPC
	rpc     rpcFault
	miner   minerFault
	nodes   nodeFault
	lag     time.Duration // of the chain's clock
	noCoins bool

	// says is a pattern of the warning, if no price can arrive. PAYER stands for the relay's address.
	// Without a pattern all prices must arrive.
	says    string
	slower  time.Duration // how much later than in good weather prices may arrive
	bidding offerRule
	reverts bool // transactions of the relay may revert
}

// offerRule is what a kind must show of the relay's offers. In all kinds an offer may rise only if the one
// before it was taken and not mined.
type offerRule int

const (
	anyOffers offerRule = iota
	offersRise
	offersStay // over several refusals
)

func kinds() []kind { return append(kindsWithPrices(), kindsWithoutPrices()...) }

func kindsWithPrices() []kind {
	limited := refusal(limitExceeded, "limit exceeded")
	unknown := refusal(methodNotFound, "the method eth_maxPriorityFeePerGas does not exist/is not available")
	return []kind{
		{name: "good"},
		{name: "good, first contract", firstRelease: true, fromStart: true},
		{name: "each answer takes 2.5 s", rpc: delay(2500 * time.Millisecond), slower: 20 * time.Second},
		{name: "already known", rpc: onSending(sendTwice)},
		{name: "every other sending is refused", rpc: onSending(everyOther(limited)), bidding: offersStay},
		{name: "no eth_maxPriorityFeePerGas", rpc: onMethod("eth_maxPriorityFeePerGas", unknown), fromStart: true},
		{name: "clock lags 8 s", lag: 8 * time.Second, slower: 8 * time.Second, fromStart: true},
		{name: "Nethermind", rpc: reword(nethermind), fromStart: true},
		{name: "Nethermind, first contract", rpc: reword(nethermind), fromStart: true, firstRelease: true},
		{name: "Besu", rpc: reword(besu), fromStart: true},
		{name: "Besu, first contract", rpc: reword(besu), fromStart: true, firstRelease: true},
		{name: "fee cap below a batch", rpc: onSending(capFee), batch: true, slower: roundTime},
		{name: "gas cap below a batch", rpc: onMethod("eth_estimateGas", capGas), batch: true, slower: roundTime},
		{name: "estimates are 5 percent low", rpc: onMethod("eth_estimateGas", underestimate)},
		{name: "pool holds cheap offers", miner: holdCheap, bidding: offersRise, slower: roundTime},
	}
}

func kindsWithoutPrices() []kind {
	const html = "text/html"
	tooMany := page(http.StatusTooManyRequests, "application/json", `{"message":"too many requests","id":%d}`)
	badGateway := page(http.StatusBadGateway, html, "<html><h1>Bad Gateway</h1>%d</html>")
	signIn := page(http.StatusOK, html, "<html>Sign in to this network: %d</html>")
	limited := onSending(refusal(limitExceeded, "limit exceeded"))
	lowNonce := onSending(refusal(serverError, "nonce too low"))
	noFunds := onSending(refusal(serverError, "insufficient funds for gas * price + value"))
	otherChain := onMethod("eth_chainId", result(hexutil.Uint64(8453)))
	const bothChains = "8453.*1337|1337.*8453"
	const notMined = "not mined|not arrive|lost"
	return []kind{
		{name: "429 too many requests", gateway: tooMany, says: "429"},
		{name: "HTML with 502", gateway: badGateway, says: "502"},
		{name: "HTML with 200", gateway: signIn, says: "HTML|JSON"},
		{name: "no head", rpc: onMethod("eth_getBlockByNumber", result(nil)), says: "block"},
		{name: "frozen head", rpc: freezeHead(), says: "block"},
		{name: "clock lags 3 min", lag: 3 * time.Minute, fromStart: true, says: "clock|behind"},
		{name: "wrong chain id", rpc: otherChain, fromStart: true, says: bothChains},
		{name: "chain id changes", rpc: otherChain, says: bothChains},
		{name: "no coins", noCoins: true, fromStart: true, says: "PAYER"},
		{name: "insufficient funds", rpc: noFunds, bidding: offersStay, says: "PAYER"},
		{name: "sending is limited", rpc: limited, bidding: offersStay, says: "limit exceeded"},
		{name: "nonce too low", rpc: lowNonce, bidding: offersStay, says: "nonce"},
		{name: "pool holds all offers", miner: holdAll, bidding: offersRise, says: notMined},
		{name: "transactions are lost", rpc: onSending(lose), says: notMined},
		{name: "transactions are lost, first contract", rpc: onSending(lose), firstRelease: true, says: notMined},
		{name: "mined and reverted", miner: makeRevert, reverts: true, says: "revert"},
		{name: "nodes are down", nodes: nodesDown, says: "node"},
		// A network may sign nothing for the contract's maxAge, so only a short one shows this fault soon.
		{name: "nodes send no prices", nodes: nodesIdle, maxAge: 15 * time.Second, says: "node"},
	}
}
