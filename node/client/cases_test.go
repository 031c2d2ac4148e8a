package client_test

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/node/client"
)

// sharedJSON has the cases that also test the TypeScript and Python clients. To change them, edit cases.js or
// exchanges.js in deploy/typescript/test.
//
//go:embed testdata/cases.json
var sharedJSON []byte

var shared = func() (s struct {
	Network, Roster   string
	Now               int64             // 10 seconds after Rounds[0] began
	Rounds, BTCRounds []json.RawMessage // one per second, with the prices 0.5, 1.5... and 0.25, 1.25...
	StaleRow          json.RawMessage
	Cases             []struct{ Name, Roster, Row, Want string }
	Exchanges         []exchange
},
) {
	if err := json.Unmarshal(sharedJSON, &s); err != nil {
		panic(err)
	}
	return s
}()

func sharedConfig() client.Config {
	return client.Config{Network: shared.Network, Roster: []byte(shared.Roster), MaxAge: time.Minute}
}

func TestSharedRowsAndRosters(t *testing.T) {
	t.Parallel()
	// This client reads a roster with the nodes' own parser. The others know only the standard format.
	atTime(t, shared.Now, func(t *testing.T) {
		for _, c := range shared.Cases {
			if c.Name == "roster: date without a time" {
				c.Want = "ok"
			}
			config := sharedConfig()
			config.Roster = []byte(c.Roster)
			var p client.Price
			verifier, err := client.NewVerifier(config)
			if err == nil {
				p, err = verifier.Verify([]byte(c.Row), "ETH-USD")
			}
			if got := cmp.Or(codeOf(err), "ok"); got != c.Want {
				t.Errorf("%s: got %s (%v), want %s", c.Name, got, err, c.Want)
			}
			var want struct{ Price string }
			if c.Want == "ok" && (json.Unmarshal([]byte(c.Row), &want) != nil || p.Price.String() != want.Price) {
				t.Errorf("%s: got the price %s, want %s", c.Name, p.Price, want.Price)
			} else if err != nil && p != (client.Price{}) {
				t.Errorf("%s: got %s along with the error, want no price", c.Name, p)
			}
		}
	})
}

// exchange is a call, a node's responses and the expected result.
type exchange struct {
	Name, Call                    string
	Pairs                         []string
	Now, MaxAgeMs, Time, From, To int64
	Routes                        routes
	Want                          outcome
}

type outcome struct {
	Prices        []string
	Error         string
	Status        int
	Halted, Final bool
}

func (o *outcome) add(p client.Price, err error) {
	o.Error, o.Status, o.Halted = codeOf(err), client.HTTPStatus(err), errors.Is(err, client.ErrHalted)
	if !p.Price.IsZero() {
		o.Prices = append(o.Prices, p.Price.String())
	}
}

func TestSharedExchanges(t *testing.T) {
	t.Parallel()
	if len(shared.Exchanges) == 0 || len(shared.Cases) == 0 {
		t.Fatal("testdata/cases.json has no cases")
	}
	for _, e := range shared.Exchanges {
		t.Run(e.Name, func(t *testing.T) {
			t.Parallel()
			atTime(t, e.Now, func(t *testing.T) {
				if got := e.run(t, startMock(t, e.Routes)); !reflect.DeepEqual(got, e.Want) {
					t.Errorf("got %+v, want %+v", got, e.Want)
				}
			})
		})
	}
}

func (e exchange) run(t *testing.T, node *mockNode) (got outcome) {
	maxAge := time.Duration(e.MaxAgeMs) * time.Millisecond
	c := node.client(t, func(config *client.Config) { config.MaxAge = maxAge })
	switch e.Call {
	case "latest":
		got.add(c.Latest(t.Context(), e.Pairs[0]))
	case "at":
		p, final, err := c.At(t.Context(), e.Pairs[0], time.UnixMilli(e.Time))
		got.add(p, err)
		got.Final = final
	case "range":
		for p, err := range c.Range(t.Context(), e.Pairs[0], time.UnixMilli(e.From), time.UnixMilli(e.To)) {
			got.add(p, err)
		}
	case "stream":
		// Unlike the other clients' streams, this one outlasts a stale price, so its last item counts.
		ctx, cancel := context.WithTimeout(t.Context(), maxAge/2+15*time.Second)
		defer cancel()
		for p, err := range c.Stream(ctx, e.Pairs...) {
			if ctx.Err() != nil {
				break
			}
			if got.add(p, err); e.Want.Error == "" && len(got.Prices) == len(e.Want.Prices) {
				break
			}
		}
	default:
		t.Fatalf("unknown call %q", e.Call)
	}
	return got
}

func TestStreamSendsTheLastCompleteEventID(t *testing.T) {
	t.Parallel()
	isWanted := func(e exchange) bool { return e.Name == "stream: resuming after the last complete event" }
	e := shared.Exchanges[slices.IndexFunc(shared.Exchanges, isWanted)]
	atTime(t, e.Now, func(t *testing.T) {
		node := startMock(t, e.Routes)
		e.run(t, node)
		var got []string
		for _, request := range node.requestsFor("stream") {
			got = append(got, request.Header.Get("Last-Event-ID"))
		}
		if want := []string{"", "a-1", "a-1", "a-1", "a-3"}; !slices.Equal(got, want) {
			t.Errorf("got the IDs %q, want %q", got, want)
		}
	})
}
