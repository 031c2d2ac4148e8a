package dashboard

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
	"github.com/gossip-price/gossip-price/node/status/history"
)

// roundPage is the data for round.html, the page about one round of one pair.
type roundPage struct {
	frame
	round
	Network        string
	IsDemo, MadeUp bool
	Previous, Next consensus.Round // Next is 0 until it has begun
}

// round serves the page of the round that contains a time. The pair may be one that the node no longer signs.
func (s *nodeSite) round(ctx context.Context, query url.Values, f *files) (content, error) {
	at, timeErr := input.Time(query.Get("round"))
	pair, pairErr := input.Pair(cmp.Or(input.Trim(query.Get("pair")), string(s.node.Pairs()[0])))
	switch {
	case pairErr != nil:
		return renderUnknownPair(f, query.Get("pair"), s.node.Pairs())
	case timeErr != nil || at.Unix() <= 0:
		return renderNotice(f, http.StatusBadRequest, "Invalid round",
			"Name a round by its time, such as 2026-01-02T12:00:00Z, or by that time in Unix seconds.")
	}
	v := view{pair: pair, round: consensus.Round(at.Unix())}

	// A recent round must not wait behind lookups in a slow database.
	page, err := cachedPage(s.rounds, v, func() (content, error) {
		onlyMemory, cancel := context.WithCancel(ctx) // see api.Node.Rounds
		cancel()
		if r, _ := findRound(onlyMemory, s.node, v); r != nil && priceOf(r, pair).State != history.Missing {
			return renderRound(s.node, v, r, f)
		}
		return content{}, nil
	})
	if err != nil || page.body != nil {
		return page, err
	}
	return s.lookUp(ctx, v, f, func(ctx context.Context) (content, error) {
		r, err := loadRound(ctx, s.node, v)
		if err != nil {
			faultlog.Record(ctx, "status page: load round", err)
			return renderNotice(f, http.StatusServiceUnavailable, "Database unavailable",
				"Can't load the round. Try again later, or see the node's log for details.")
		}
		return renderRound(s.node, v, r, f)
	})
}

// findRound returns v's round from memory or the journal, or nil if neither knows that round of the pair.
func findRound(ctx context.Context, n api.Node, v view) (*history.Round, error) {
	rounds, err := n.Rounds(ctx, history.Query{Pair: v.pair, Round: &v.round, Limit: 1})
	if err != nil || len(rounds) == 0 || len(rounds[0].Prices) == 0 {
		return nil, err
	}
	return &rounds[0], nil
}

// loadRound is like findRound, but also searches the database, which keeps rounds for longer and may have a price that
// the node missed. It tries the exact time first, because the round interval may have changed since then.
func loadRound(ctx context.Context, n api.Node, v view) (*history.Round, error) {
	policy := n.Policy()
	for _, round := range slices.Compact([]consensus.Round{v.round, policy.RoundAt(v.round.Start())}) {
		r, findErr := findRound(ctx, n, view{pair: v.pair, round: round})
		if r != nil && priceOf(r, v.pair).State != history.Missing {
			return r, nil
		}
		start := round.Start()
		q := store.Query{Pair: v.pair, Since: start, Until: start.Add(time.Second), Limit: 1}
		stored, err := n.StoredPrices(ctx, q)
		switch {
		case err == nil && len(stored.Rows) > 0:
			return roundOfRow(&stored.Rows[0]), nil
		case r != nil:
			return r, nil
		case err != nil || findErr != nil:
			return nil, cmp.Or(err, findErr)
		}
	}
	return nil, nil
}

// roundOfRow returns what a stored row says about its round.
func roundOfRow(row *consensus.Row) *history.Round {
	result := history.Price{
		Pair:      row.Pair,
		Price:     &row.Price,
		ID:        &row.ID,
		Observers: row.Observers,
		Signers:   len(row.SignData),
		State:     history.Stored,
	}
	return &history.Round{Round: row.Round(), RoundTime: row.RoundTime, Prices: []history.Price{result}}
}

// renderRound renders v's round. r is nil if the node has no record of it.
func renderRound(n api.Node, v view, r *history.Round, f *files) (content, error) {
	policy, network := n.Policy(), n.Report().Network
	data := roundPage{frame: f.frame, Network: policy.Network, IsDemo: isDemo(n), MadeUp: n.MadeUp(v.pair)}
	status := http.StatusOK
	if r == nil {
		status = http.StatusNotFound
		data.Start = policy.RoundAt(v.round.Start()).Start()
		data.State, data.Reason = unseen, "this node has no record of this round"
	} else {
		latest, _ := n.Latest(v.pair) // only its decimals matter
		latest.Pair = v.pair
		format := formatOfPage(&latest, []history.Round{*r}, &priceRange{})
		data.round = roundTables{v.pair, format, &network, policy.Limits[v.pair].Cap}.round(r)
	}
	data.Pair = v.pair
	data.Title = fmt.Sprintf("%s round %s · %s", v.pair, input.FormatTime(data.Start), policy.Network)
	data.Previous = policy.RoundAt(data.Start.Add(-time.Second))
	now, end := network.Time.Time, data.Start.Add(policy.Interval)
	if !now.Before(end) {
		data.Next = policy.RoundAt(end)
	}
	// The page stops updating once the round is complete, so it stays even if the node forgets the round.
	if now.Before(end.Add(policy.ClockSkew)) || data.State == history.Certified {
		data.Time = now
	}
	page, err := f.render("round.html", &data)
	page.status = status
	return page, err
}
