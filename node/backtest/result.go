package backtest

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
)

// Result is the outcome of a run. An error is the distance of the on-chain price from the market, in ppm of the market.
type Result struct {
	Name    string     `json:"name"`
	Pair    price.Pair `json:"pair"`
	From    time.Time  `json:"from"`
	Until   time.Time  `json:"until"`
	Sources []string   `json:"sources"` // with a note if a source isn't recorded under its own name

	Rounds     int    `json:"rounds"`
	Lost       int    `json:"rounds_lost"`
	Losses     []Loss `json:"losses"`              // the most frequent first
	LongestGap int64  `json:"longest_gap_seconds"` // between two rounds with a price, even one that wasn't due

	WorstError *int64 `json:"worst_error_ppm"`          // nil if the chain never had a price
	P99Error   *int64 `json:"p99_error_ppm"`            // by time
	Threshold  uint64 `json:"threshold_ppm"`            // the relay's
	Beyond     int64  `json:"beyond_threshold_seconds"` // including any time before the first price

	Pushes       int   `json:"pushes"`
	PushesPerDay int64 `json:"pushes_per_day"`
	GasPerDay    int64 `json:"gas_per_day"`

	Series []Point `json:"series"`

	pricedAt time.Time
}

// Loss counts the rounds that were lost for the same kind of reason.
type Loss struct {
	Rounds int       `json:"rounds"`
	First  time.Time `json:"first"`
	Reason string    `json:"reason"` // in the first one's last attempt

	kind string
}

// Point is the state from its time until the next point's. A price is zero if there is none.
type Point struct {
	Time    time.Time   `json:"time"`
	Market  price.Price `json:"market,omitzero"`
	Signed  price.Price `json:"signed,omitzero"`
	OnChain price.Price `json:"on_chain,omitzero"`
	Gap     bool        `json:"gap"` // the latest attempt had no price
}

func (r *Result) record(now time.Time, p Point) {
	if n := len(r.Series); n > 0 {
		if p.Time = r.Series[n-1].Time; p == r.Series[n-1] {
			return
		}
	}
	p.Time = now
	r.Series = append(r.Series, p)
}

// endOf returns when the next point replaces Series[i].
func (r *Result) endOf(i int) time.Time {
	if i+1 < len(r.Series) {
		return r.Series[i+1].Time
	}
	return r.Until
}

func secondsBetween(from, to time.Time) int64 { return to.Unix() - from.Unix() }

func (r *Result) countPriced(now time.Time) {
	r.Rounds++
	r.LongestGap, r.pricedAt = max(r.LongestGap, secondsBetween(r.pricedAt, now)), now
}

func (r *Result) countLost(round time.Time, reason error) {
	r.Rounds++
	r.Lost++
	// A reason may go on to name a source that is down, and may contain prices and durations.
	text, _, _ := strings.Cut(reason.Error(), " (")
	isNumber := func(word string) bool { return strings.ContainsAny(word, "0123456789") }
	kind := strings.Join(slices.DeleteFunc(strings.Fields(text), isNumber), " ")
	i := slices.IndexFunc(r.Losses, func(l Loss) bool { return l.kind == kind })
	if i < 0 {
		i, r.Losses = len(r.Losses), append(r.Losses, Loss{First: round, Reason: reason.Error(), kind: kind})
	}
	r.Losses[i].Rounds++
}

func (r *Result) finish(threshold uint64, gasPerPush int) {
	slices.SortStableFunc(r.Losses, func(a, b Loss) int { return b.Rounds - a.Rounds })
	r.LongestGap = max(r.LongestGap, secondsBetween(r.pricedAt, r.Until))
	r.PushesPerDay = int64(r.Pushes) * secondsBetween(r.From, r.From.AddDate(0, 0, 1)) / secondsBetween(r.From, r.Until)
	r.Threshold, r.GasPerDay = threshold, r.PushesPerDay*int64(gasPerPush)
	r.measureErrors()
}

func (r *Result) measureErrors() {
	type span struct{ ppm, seconds int64 }
	var spans []span
	var total int64
	for i, p := range r.Series {
		s := span{p.Market.Parts(price.Min(p.Market, p.OnChain), price.Max(p.Market, p.OnChain)), secondsBetween(p.Time, r.endOf(i))}
		if p.OnChain.IsZero() || s.ppm > int64(r.Threshold) {
			r.Beyond += s.seconds
		}
		if !p.OnChain.IsZero() && !p.Market.IsZero() {
			spans, total = append(spans, s), total+s.seconds
		}
	}
	slices.SortFunc(spans, func(a, b span) int { return cmp.Compare(b.ppm, a.ppm) })
	for i, left := 0, total/100; i < len(spans) && left >= 0; i++ {
		r.WorstError, r.P99Error, left = &spans[0].ppm, &spans[i].ppm, left-spans[i].seconds
	}
}
