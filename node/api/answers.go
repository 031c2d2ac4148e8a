package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/members"
)

// Alive is the answer of /healthz.
type Alive struct {
	Status  string `json:"status"`
	Version string `json:"version"`
}

func (s *Server) alive(context.Context, Checker, *request) (Alive, error) {
	return Alive{"ok", s.options.Version}, nil
}

// Readiness is the answer of /readyz.
type Readiness struct {
	Ready    bool           `json:"ready"`
	Problems []health.Check `json:"problems"` // the failing checks
}

func ready(_ context.Context, n Checker, _ *request) (Readiness, error) {
	problems := n.Ready()
	return Readiness{len(problems) == 0, append([]health.Check{}, problems...)}, nil
}

// Checks is the answer of /v1/checks.
type Checks struct {
	Checks []health.Check `json:"checks"`
}

func checks(_ context.Context, n Checker, _ *request) (Checks, error) {
	return Checks{append([]health.Check{}, n.Checks()...)}, nil
}

func network(ctx context.Context, n Node, q *request) (members.Network, error) {
	if err := q.waitFor(ctx, q.queues.memory); err != nil {
		return members.Network{}, err
	}
	return n.Network(), nil
}

// replay marks answers of a node whose source replays recorded prices: they are not live.
const replay = "replay"

func source(recorded bool) string {
	if recorded {
		return replay
	}
	return ""
}

// Price is a price with its proof: the columns of the row, as 'gossip-price verify' takes them, and further fields. It
// is only written: who reads one from JSON gets the row.
type Price struct {
	consensus.Row
	Stored   *bool            `json:"stored,omitempty"`    // it is in the price store; absent in lists of such rows
	StoredBy *signing.Address `json:"stored_by,omitempty"` // the member that says so; absent: this node saw the row
	Source   string           `json:"source,omitempty"`    // "replay": recorded prices
	Verified *Verified        `json:"verified,omitempty"`  // with verify=1
}

// Verified is what this node found when it checked a proof by its own roster and quorum.
type Verified struct {
	OK    bool   `json:"ok"`
	Fault string `json:"fault,omitempty"`
}

// verifier returns what checks rows if the request asks for it, and nil otherwise.
func verifier(n Node, q *request) func(*consensus.Row) *Verified {
	if !q.verify {
		return func(*consensus.Row) *Verified { return nil }
	}
	policy := n.Policy()
	v := consensus.NewVerifier(policy.Member, policy.Quorum)
	return func(r *consensus.Row) *Verified {
		if err := v.Verify(r); err != nil {
			return &Verified{Fault: err.Error()}
		}
		return &Verified{OK: true}
	}
}

// Prices is the answer of /v1/prices, the newest rounds first.
type Prices struct {
	Time   consensus.Time `json:"time"` // of this answer
	Source string         `json:"source,omitempty"`
	Prices []Price        `json:"prices"`
	Junk   int            `json:"junk,omitempty"` // entries of the table that were left out because they are no rows
	Next   *store.Cursor  `json:"next"`           // the parameter cursor for the next page; null: this is the last one
}

func prices(ctx context.Context, n Node, q *request) (Prices, error) {
	if err := q.waitFor(ctx, q.queues.store); err != nil {
		return Prices{}, err
	}
	page, err := n.StoredPrices(ctx, store.Query{
		Pair: q.pair, Since: q.since, Until: q.until, Below: q.below, Limit: q.limit,
	})
	if errors.Is(err, global.ErrMalformed) {
		return Prices{}, faultf(http.StatusBadRequest, "%s", err)
	}
	if err != nil {
		return Prices{}, err
	}
	verified := verifier(n, q)
	answer := Prices{Time: n.Network().Time, Source: source(n.Recorded()), Junk: page.Junk, Prices: make([]Price, len(page.Rows))}
	for i := range page.Rows {
		answer.Prices[i] = Price{Row: page.Rows[i], Verified: verified(&page.Rows[i])}
	}
	if page.Next != "" {
		answer.Next = &page.Next
	}
	return answer, nil
}

func onePrice(ctx context.Context, n Node, q *request) (Price, error) {
	if len(q.id) != len(signing.Digest{}) {
		return Price{}, faultf(http.StatusBadRequest, "an id has 64 hex digits; /v1/rounds?id= finds the beginning of one")
	}
	if err := q.waitFor(ctx, q.queues.store); err != nil {
		return Price{}, err
	}
	row, stored, err := n.Price(ctx, signing.Digest(q.id))
	if err != nil {
		return Price{}, err
	}
	return Price{Row: row, Stored: &stored, Source: source(n.Recorded()), Verified: verifier(n, q)(&row)}, nil
}

// Latest is the answer of /v1/prices/latest.
type Latest struct {
	history.Latest
	Source   string    `json:"source,omitempty"` // "replay": this node's source replays recorded prices
	Verified *Verified `json:"verified,omitempty"`
}

func latest(ctx context.Context, n Node, q *request) (Latest, error) {
	if q.at.IsZero() {
		if q.verify {
			if err := q.waitFor(ctx, q.queues.memory); err != nil {
				return Latest{}, err
			}
		}
		l, err := n.Latest(q.pair)
		if err != nil {
			return Latest{}, err
		}
		return Latest{l, source(n.Recorded()), verifier(n, q)(&l.Proof)}, nil
	}
	policy := n.Policy()
	if q.pair == "" {
		q.pair = policy.Pairs[0]
	}
	if err := q.waitFor(ctx, q.queues.store); err != nil {
		return Latest{}, err
	}
	row, err := n.PriceAt(ctx, q.pair, q.at)
	if err != nil {
		return Latest{}, err
	}
	l := history.LatestOf(&policy, row, q.at)
	l.Stored = true
	return Latest{l, source(n.Recorded()), verifier(n, q)(&row)}, nil
}

// Rounds is the answer of /v1/rounds, the newest first.
type Rounds struct {
	Source string          `json:"source,omitempty"`
	Rounds []history.Round `json:"rounds"`
}

func rounds(ctx context.Context, n Node, q *request) (Rounds, error) {
	list, err := findRounds(ctx, n, q, history.Query{Pair: q.pair, ID: q.id, Limit: q.limit})
	return Rounds{source(n.Recorded()), append([]history.Round{}, list...)}, err
}

// seen gives the embedded field another name than that of history.Round's first field, which it would hide.
type seen = history.Round

// Round is the answer of /v1/rounds/{round}.
type Round struct {
	seen
	Source string `json:"source,omitempty"`
}

func oneRound(ctx context.Context, n Node, q *request) (Round, error) {
	step := consensus.Round(n.Policy().Interval / time.Second)
	if before := q.round / step * step; before != q.round {
		return Round{}, faultf(http.StatusBadRequest, "no round starts then: the nearest are %d and %d", before, before+step)
	}
	list, err := findRounds(ctx, n, q, history.Query{Pair: q.pair, Round: &q.round, Limit: 1})
	if err == nil && len(list) == 0 {
		err = fmt.Errorf("%w: this node saw nothing of the round %d", ErrNotFound, q.round)
	}
	if err != nil {
		return Round{}, err
	}
	return Round{list[0], source(n.Recorded())}, nil
}

// findRounds searches the node's memory first, and queues for a database only if that finds nothing.
func findRounds(ctx context.Context, n Node, r *request, q history.Query) ([]history.Round, error) {
	if err := r.waitFor(ctx, r.queues.memory); err != nil {
		return nil, err
	}
	wholeID := len(q.ID) == len(signing.Digest{})
	if q.Round == nil && !wholeID {
		return n.Rounds(ctx, q) // the databases are searched only for a round or a whole id
	}

	// A context that has ended keeps the node from waiting for a database.
	memoryOnly, cancel := context.WithCancel(ctx)
	cancel()
	rounds, err := n.Rounds(memoryOnly, q)
	if err == nil && len(rounds) > 0 {
		return rounds, nil
	}

	queue := r.queues.journal
	if wholeID {
		queue = r.queues.store // only the price store knows the round of an old id
	}
	if err := r.waitFor(ctx, queue); err != nil {
		return nil, err
	}
	return n.Rounds(ctx, q)
}
