package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/node/status/members"
)

var _ api.Node = (*service)(nil)

// service serves a mirror's database through the API of a node. It is the observer of a following mirror.
type service struct {
	*status
	mirror  *mirror
	cfg     *config.Config
	feed    *api.Feed
	started time.Time

	mu         sync.Mutex                   // guards the fields below
	latest     map[price.Pair]consensus.Row // the newest valid row of each pair
	halted     map[price.Pair]bool          // according to the sources
	filling    map[price.Pair]bool          // likewise
	thresholds *api.Thresholds              // according to the sources; nil until one reports them
	roster     health.Check
	timing     store.Pace
	series     *store.Series
}

func newService(m *mirror, status *status, cfg *config.Config) *service {
	s := &service{status: status, mirror: m, cfg: cfg, latest: map[price.Pair]consensus.Row{}}
	s.roster = health.Check{Name: "roster", State: health.OK, Detail: "not compared yet"}
	s.started = time.Now()
	s.feed = api.NewFeed(s.started, s.Recorded)
	return s
}

// load reads the newest price of each pair, so that the API works even if no source does.
func (s *service) load(ctx context.Context) error {
	pairs, err := store.NewSeries(s.mirror.prices, s.mirror.policy.Network, s.mirror.Pace, time.Now).Pairs(ctx)
	if err != nil {
		return err
	}
	for _, pair := range pairs {
		row, err := s.PriceAt(ctx, pair, s.mirror.lastStarted())
		if err == nil {
			s.advance(&row)
		} else if !errors.Is(err, api.ErrNotFound) {
			return err
		}
	}
	return nil
}

// refresh checks the database, and infers the length of a round from its rows unless a flag sets it.
func (s *service) refresh(ctx context.Context) {
	m := s.mirror
	if _, err := m.prices.Check(ctx); ctx.Err() == nil {
		s.record(databaseTask, err)
	}
	q := store.Query{Network: m.policy.Network, Pair: s.Pairs()[0]}
	timing, err := m.Pace.Infer(ctx, m.prices, q, config.Default().FetchPriceInterval)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.series == nil || err == nil && timing != s.timing {
		s.timing, s.series = timing, store.NewSeries(m.prices, m.policy.Network, timing, time.Now)
	}
}

// querySources asks the sources for their halted pairs and thresholds, compares their rosters with the mirror's, and
// checks for a stall.
func (s *service) querySources(ctx context.Context) {
	var nodes []*api.Client
	for _, src := range s.mirror.sources {
		if src.client != nil {
			nodes = append(nodes, src.client)
		}
	}
	halted, filling := api.HaltedPairs(ctx, nodes)
	roster := api.CheckRoster(ctx, nodes, s.mirror.policy.Dated)
	thresholds := api.GetFromAll[api.Thresholds](ctx, nodes, "/v1/thresholds")
	s.mu.Lock()
	if len(thresholds) > 0 {
		s.thresholds = api.MedianThresholds(thresholds)
	}
	if roster != s.roster && roster.State != health.OK {
		s.log.Warn("check the roster", "reason", roster.Detail, "remedy", roster.Remedy)
	}
	s.halted, s.filling, s.roster = halted, filling, roster
	s.mu.Unlock()
	s.stalled.Set(global.OneIf(s.isStalled(ctx, nodes)))
}

func (s *service) counted(src *source, r result, row *consensus.Row) {
	s.rows.WithLabelValues(src.name, r.String()).Inc()
	if row != nil {
		s.advance(row)
	}
}

// advance publishes a stored row if it is the newest of its pair.
func (s *service) advance(row *consensus.Row) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if row.RoundTime.After(s.latest[row.Pair].RoundTime.Time) {
		s.latest[row.Pair] = *row
		s.latestRound.WithLabelValues(string(row.Pair)).Set(float64(row.RoundTime.Unix()))
		s.feed.Stored(*row)
	}
}

func (s *service) Policy() consensus.Policy {
	s.mu.Lock()
	defer s.mu.Unlock()
	policy := s.mirror.policy
	policy.Interval, policy.Heartbeat = s.timing.Interval, s.timing.Heartbeat
	if s.timing.Holds() {
		const unknown = 1_000_000 // a relay must then assume that the market can be anywhere
		policy.DeviationThreshold = cmp.Or(s.cfg.DeviationThreshold, unknown)
	}
	if s.thresholds != nil && s.thresholds.Default > 0 {
		policy.DeviationThreshold, policy.Thresholds = s.thresholds.Default, s.thresholds.Pairs
	}
	policy.ClockSkew = s.cfg.ClockSkew + s.cfg.SettlePeriod + s.cfg.FlushInterval // a mirror sees only stored rows
	return policy
}

// Pairs returns the pairs that have a price: those in GP_PAIRS first, then the others by name. The first one is
// the API's default, so the list is never empty.
func (s *service) Pairs() []price.Pair {
	s.mu.Lock()
	defer s.mu.Unlock()
	preferred := s.cfg.PairOrder()
	if len(s.latest) == 0 {
		return preferred
	}
	rank := func(pair price.Pair) uint { return uint(slices.Index(preferred, pair)) } // -1 sorts last
	pairs := slices.SortedFunc(maps.Keys(s.latest), func(a, b price.Pair) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a, b))
	})
	for _, pair := range slices.Sorted(maps.Keys(s.halted)) { // such as an average whose window is filling
		if _, hasPrice := s.latest[pair]; !hasPrice {
			pairs = append(pairs, pair)
		}
	}
	return pairs
}

func (s *service) Latest(pair price.Pair) (history.Latest, error) {
	policy := s.Policy()
	s.mu.Lock()
	defer s.mu.Unlock()
	row, found := s.latest[pair]
	if !found && s.halted[pair] {
		err := fmt.Errorf("%w: %s is halted, and this mirror has no price for it", api.ErrNotFound, pair)
		return history.Latest{Halted: true, Filling: s.filling[pair]}, err
	}
	if !found {
		return history.Latest{}, fmt.Errorf("%w: this mirror has no price for %s yet", api.ErrNotFound, pair)
	}
	latest := history.LatestOf(&policy, row, time.Now())
	latest.Stored, latest.Halted, latest.Filling = true, s.halted[pair], s.filling[pair]
	return latest, nil
}

// PriceAt verifies the row that it returns, because others may write to the table too.
func (s *service) PriceAt(ctx context.Context, pair price.Pair, at time.Time) (consensus.Row, error) {
	verifier := s.mirror.policy.Verifier()
	q := store.Query{Pair: pair, Until: at.Truncate(time.Second).Add(time.Second)}
	for _, q.Limit = range []int{1, store.MaxRows} {
		page, err := s.StoredPrices(ctx, q)
		if err != nil {
			return consensus.Row{}, err
		}
		if i := slices.IndexFunc(page.Rows, func(row consensus.Row) bool { return verifier.Verify(&row) == nil }); i >= 0 {
			return page.Rows[i], nil
		}
	}
	return consensus.Row{}, fmt.Errorf("%w: no valid %s price at or before that time", api.ErrNotFound, pair)
}

// AnswerAt adds the API's "final" and "pending_since" to PriceAt. A mirror has no pending prices, and can't tell a round
// without a price from one that it hasn't copied, so only the round that contains at is final.
func (s *service) AnswerAt(
	ctx context.Context, pair price.Pair, at time.Time,
) (row consensus.Row, final bool, pendingSince time.Time, err error) {
	row, err = s.PriceAt(ctx, pair, at)
	return row, err == nil && s.roundContains(ctx, &row, at), time.Time{}, err
}

// roundContains reports whether a row's round is known to last until at. It never uses an inferred interval, because
// sparse rows look like long rounds.
func (s *service) roundContains(ctx context.Context, row *consensus.Row, at time.Time) bool {
	if at.Sub(row.RoundTime.Time) < time.Second { // no round is shorter
		return true
	}
	grid := consensus.Policy{Interval: s.mirror.Pace.Interval}
	if grid.Interval == 0 || grid.RoundAt(at) != row.Round() {
		return false
	}
	// If the previous row is off the grid, the network had another interval then.
	previous, err := s.PriceAt(ctx, row.Pair, row.RoundTime.Add(-time.Second))
	return errors.Is(err, api.ErrNotFound) || err == nil && grid.RoundAt(previous.RoundTime.Time) == previous.Round()
}

func (s *service) StoredPrices(ctx context.Context, q store.Query) (store.Page, error) {
	q.Network = s.mirror.policy.Network
	return s.mirror.prices.List(ctx, q)
}

func (s *service) Price(ctx context.Context, id signing.Digest) (consensus.Row, bool, error) {
	row, err := s.mirror.prices.Price(ctx, id)
	if row == nil {
		return consensus.Row{}, false, cmp.Or(err, fmt.Errorf("%w: this mirror has no price %s", api.ErrNotFound, id))
	}
	return *row, true, nil
}

func (s *service) Series() *store.Series {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.series
}

// Rounds finds nothing, because only members see the observations.
func (s *service) Rounds(_ context.Context, q history.Query) ([]history.Round, error) {
	if q.Round == nil && len(q.ID) == 0 {
		return nil, nil
	}
	return nil, fmt.Errorf("%w: a mirror has prices but no rounds; query a node instead", api.ErrNotFound)
}

// Report lists no members, because a mirror is not connected to any.
func (s *service) Report() *health.Report {
	view := members.Network{Time: consensus.Time{Time: time.Now()}, Name: s.mirror.policy.Network, Members: []members.Member{}}
	return &health.Report{Network: health.Network{Network: view, Problems: []health.Problem{}}}
}

// Recorded follows the majority of the sources, because their labels aren't signed.
func (s *service) Recorded() bool {
	var votes int32
	for _, src := range s.mirror.sources {
		votes += src.replay.Load()
	}
	return votes > 0
}

func (s *service) MadeUp(price.Pair) bool { return false }

func (s *service) Feed() *api.Feed { return s.feed }

func (s *service) Page() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Location", "v1/checks") // relative, so that it works behind a proxy
		w.WriteHeader(http.StatusFound)
	})
}

// Process names the mirror in /v1/summary, which then judges it only by its checks.
func (*service) Process() api.Process { return api.MirrorProcess }

func (s *service) Checks() []health.Check {
	var newest time.Time
	var stale []string
	for _, pair := range s.Pairs() {
		latest, _ := s.Latest(pair) // zero if there is no price yet
		if latest.RoundTime.After(newest) {
			newest = latest.RoundTime.Time
		}
		if latest.Stale && !latest.Halted && !s.isRetired(pair, latest.RoundTime.Time) {
			stale = append(stale, string(pair))
		}
	}
	s.mu.Lock()
	roster := s.roster
	for _, pair := range s.mirror.Expected {
		if _, found := s.latest[pair]; !found && !s.halted[pair] {
			stale = append(stale, string(pair)+" (no price yet)")
		}
	}
	s.mu.Unlock()
	return append(s.checks(s.mirror.sources, newest, stale), roster)
}

// isRetired reports whether the network no longer signs a pair, given the pair's last round. Only the operator's list
// decides that, because a source could call a pair retired to hide that it withholds prices. The list may predate a new
// pair, so a pair that was signed while the mirror ran doesn't count.
func (s *service) isRetired(pair price.Pair, lastRound time.Time) bool {
	listed := s.mirror.Listed
	if slices.Contains(listed, pair) || !lastRound.Before(s.started) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// A list that matches no price is missing or wrong, and would hide an outage of the whole network.
	return slices.ContainsFunc(listed, func(other price.Pair) bool { return s.latest[other].Pair != "" })
}

func (s *service) Ready() []health.Check {
	return slices.DeleteFunc(s.Checks(), func(c health.Check) bool { return c.State != health.Failing })
}
