package released_test

// This file compiles only while every Go name that the latest release's user docs show exists, with its type. Those
// are all of node/client, the names in the other packages' comments and examples, and the types that they need.

import (
	"context"
	"encoding/json"
	"io"
	"iter"
	"log/slog"
	"math/big"
	"net/http"
	"net/url"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	rosters "github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/client"
	"github.com/gossip-price/gossip-price/node/health"
)

// Functions.
var (
	_ func(string, client.Config) (*client.Client, error)                  = client.New
	_ func(client.Config) (*client.Verifier, error)                        = client.NewVerifier
	_ func(error) int                                                      = client.HTTPStatus
	_ func(string) *api.Client                                             = api.NewClient
	_ func(string) (price.Price, error)                                    = price.Parse
	_ func(string, int, time.Time) (*rosters.File, error)                  = rosters.Open
	_ func(io.Reader, int) (*rosters.Roster, error)                        = rosters.Parse
	_ func(io.Reader) (string, error)                                      = rosters.Normalize
	_ func(string) (signing.Address, error)                                = signing.ParseAddress
	_ func(string) (signing.Digest, error)                                 = signing.ParseDigest
	_ func(string) (signing.Key, bool, error)                              = signing.LoadOrCreateKey
	_ func(context.Context, string, string) (signing.Key, error)           = signing.OpenKey
	_ func() (config.Config, error)                                        = config.Load
	_ func(map[string]string) (config.Config, error)                       = config.Parse
	_ func(context.Context, config.Config, node.Parts, string) error       = node.Serve
	_ func(context.Context, config.Config, node.Parts) (*node.Node, error) = node.New
	_ func(config.Config) consensus.Policy                                 = node.Policy
)

// Methods.
var (
	_ interface {
		Latest(context.Context, string) (client.Price, error)
		At(context.Context, string, time.Time) (client.Price, bool, error)
		Range(context.Context, string, time.Time, time.Time) iter.Seq2[client.Price, error]
		Stream(context.Context, ...string) iter.Seq2[client.Price, error]
	} = new(client.Client)
	_ interface {
		String() string
		E18() *big.Int
		Row() json.RawMessage
	} = new(client.Price)
	_ interface {
		Get(context.Context, string, url.Values, any) error
		Candles(context.Context, store.CandleQuery) (store.CandlePage, error)
	} = new(api.Client)
	_ interface {
		String() string
		Fixed(int) string
		PercentChange(price.Price, int) string
		Compare(price.Price) int
		Within(price.Price, uint64) bool
		Word() [32]byte
	} = price.Price{}
	_ interface {
		rosters.Source
		At(time.Time) rosters.Term
		NameOf(signing.Address) string
	} = new(rosters.Roster)
	_ interface {
		rosters.Source
		Watch(context.Context, func() time.Time, *slog.Logger, func())
	} = new(rosters.File)

	_ func(*client.Verifier, []byte, string) (client.Price, error) = (*client.Verifier).Verify
	_ func(*consensus.Policy) *consensus.Verifier                  = (*consensus.Policy).Verifier
	_ func(*consensus.Verifier, *consensus.Row) error              = (*consensus.Verifier).Verify
	_ func(*consensus.Row) consensus.Round                         = (*consensus.Row).Round
	_ func(consensus.Round) time.Time                              = consensus.Round.Start
	_ func(signing.Key) signing.Address                            = signing.Key.Address
	_ func(*node.Node, context.Context) error                      = (*node.Node).Run
)

// Errors and constants.
var (
	_ = []error{
		client.ErrUsage, client.ErrRoster, client.ErrConnection, client.ErrHTTP, client.ErrMalformed, client.ErrSignature,
		client.ErrQuorum, client.ErrMismatch, client.ErrStale, client.ErrFuture, client.ErrHalted, config.ErrInvalid,
	}
	_ = []health.State{health.OK, health.Warning, health.Failing}
)

// Fields. The parameters give their types.
func _(text string, count int, at time.Time, span time.Duration, pair price.Pair, value price.Price, state health.State) {
	_ = client.Config{
		Network: text, Roster: []byte{}, Quorum: count, MaxAge: span, ClockSkew: span,
		Header: http.Header{}, HTTPClient: new(http.Client),
	}
	_ = client.Price{ID: text, Network: text, Pair: text, Price: value, RoundTime: at, ObservedTime: at}
	_ = price.Quote{Pair: pair, Price: value, At: at}
	_ = health.Check{Name: text, State: state}
	_ = store.CandleQuery{Pair: pair, Every: span, Since: at, Until: at, Limit: count}
	_ = store.CandlePage{Next: at, Candles: []store.Candle{
		{Pair: pair, Count: count, Open: value, High: value, Low: value, Close: value, TWAP: value},
	}}
	_ = at.Equal(store.Candle{}.Start.Time)
	_ = consensus.Policy{Dated: rosters.Source(nil), Quorum: count}
	_ = consensus.Row{ID: signing.Digest{}, Network: text, Pair: pair, Price: value}
	_ = rosters.Term{Members: []signing.Address{}, Quorum: count}
	_ = config.Config{
		Pairs: []price.Pair{"ETH-USD"}, FetchPriceInterval: span, MinimumSignerCount: count, PrivateKey: signing.Key{},
	}
	_ = node.Parts{Log: new(slog.Logger), Now: time.Now, Source: node.Source(noPrices{}), Observe: func(node.Event) {}}
	answer := node.Event{Kind: node.Certified, Certificate: new(consensus.Certificate)}.Certificate.Answers[0]
	_ = price.Quote{Pair: answer.Pair, Price: answer.Price}
}
