package sources

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/agreement"
)

// PairSources holds the responses from this node's sources to its last fetch of a pair in a round.
type PairSources struct {
	Pair     price.Pair     `json:"pair"`
	Answers  []SourceAnswer `json:"answers"`            // in the configured order
	Recorded bool           `json:"recorded,omitempty"` // the prices are replayed, not live
	Error    string         `json:"error,omitempty"`    // why the responses gave no price, such as a disagreement
	Halted   bool           `json:"halted,omitempty"`   // Error is a halt, such as a closed market
	Capped   *Capped        `json:"capped,omitempty"`   // set if the pair's cap applies
	Average  string         `json:"average,omitempty"`  // describes an average, which has no Answers
}

// Capped is a cap that applies, and the higher price that it replaces.
type Capped struct {
	Cap      price.Price `json:"cap"`
	Uncapped price.Price `json:"uncapped"`
}

// String formats both prices, as in "1.5 is capped at 1.2".
func (c *Capped) String() string { return fmt.Sprintf("%s is capped at %s", c.Uncapped, c.Cap) }

// SourceAnswer is one source's response for a pair.
type SourceAnswer struct {
	Source string       `json:"source"`
	Price  *price.Price `json:"price"`           // null if the source returned no price
	Ms     int64        `json:"ms"`              // milliseconds from the start of the fetch to the response
	Error  string       `json:"error,omitempty"` // why there is no price
	Far    bool         `json:"far,omitempty"`   // beyond GP_MAXDEVIATION from the other sources' median
	// Deviation is a Far price minus the median, in ppm. It is 0 if every price is Far.
	Deviation int64 `json:"-"`
	// With an Error, either Failed or Excused is set. A source is excused if it wasn't queried or doesn't list the
	// pair, or if it or the pair is halted.
	Failed  bool `json:"failed,omitempty"`
	Excused bool `json:"excused,omitempty"`
	// Conversion is set if the source quotes in another currency. Price is then the converted price.
	Conversion *Conversion `json:"conversion,omitempty"`
	// Capped is set if the source's cap applies. Its prices are those before any conversion.
	Capped *Capped `json:"capped,omitempty"`
}

// Conversion holds the two parts of a converted price. Price is divided by LegPrice if both pairs have the same
// quote currency, and otherwise multiplied by it.
type Conversion struct {
	Pair     price.Pair   `json:"pair"`      // the market at the source, such as BNB-USDT
	Price    *price.Price `json:"price"`     // null if the source returned no price
	Leg      price.Pair   `json:"leg"`       // such as USDT-USD
	LegPrice *price.Price `json:"leg_price"` // null if this node had no price for Leg
}

// String formats the calculation, as in "BNB-USDT 600 * USDT-USD 0.9". Both prices must be set.
func (c *Conversion) String() string {
	operator := "*"
	if c.Leg.Quote() == c.Pair.Quote() {
		operator = "/"
	}
	return fmt.Sprintf("%s %s %s %s %s", c.Pair, c.Price, operator, c.Leg, c.LegPrice)
}

// Label returns the source as it is written in GP_SOURCES, such as "kraken" or "binance:USDT".
func (a SourceAnswer) Label() string {
	if a.Conversion == nil {
		return a.Source
	}
	return a.Source + ":" + a.Conversion.Pair.Quote()
}

// Join formats each response, as in "kraken 3280.5 in 42 ms", and joins them with separator.
func (p PairSources) Join(separator string) string {
	var texts []string
	if p.Average != "" {
		texts = append(texts, p.Average)
	}
	for _, a := range p.Answers {
		text := a.Label() + ": " + a.Error
		if a.Price != nil {
			text = fmt.Sprintf("%s %s in %d ms", a.Label(), a.Price, a.Ms)
		}
		if a.Capped != nil {
			text += fmt.Sprintf(" (%s)", a.Capped)
		}
		if a.Price != nil && a.Conversion != nil {
			text += fmt.Sprintf(" (%s)", a.Conversion)
		}
		if a.Far && p.isSplit() {
			text += " (disagrees)"
		} else if a.Far {
			text += " (outlier)"
		}
		texts = append(texts, text)
	}
	if p.Error != "" && !p.Halted { // a source has already reported the halt
		texts = append(texts, "so no price: "+p.Error)
	}
	if p.Capped != nil {
		texts = append(texts, "the resulting price of "+p.Capped.String())
	}
	return strings.Join(texts, separator)
}

// isSplit reports whether every price is far from the others, so that none can be blamed.
func (p PairSources) isSplit() bool {
	return !slices.ContainsFunc(p.Answers, func(a SourceAnswer) bool { return a.Price != nil && !a.Far })
}

// Describe returns the per-source details of a quote. maxDeviation is GP_MAXDEVIATION in ppm.
func Describe(q price.Quote, maxDeviation uint64) PairSources {
	p := PairSources{Pair: q.Pair, Answers: []SourceAnswer{}, Recorded: q.Recorded}
	if q.Err != nil {
		p.Error = q.Err.Error()
		p.Halted = errors.Is(q.Err, price.ErrHalted)
	}
	if q.Average != nil {
		p.Average = q.Average.String()
	}
	if !q.Uncapped.IsZero() {
		p.Capped = &Capped{Cap: q.Price, Uncapped: q.Uncapped}
	}
	all := mediansOf(&q)
	for _, s := range q.Sources {
		far := all.distance(s.Price) > int64(maxDeviation)
		a := SourceAnswer{Source: s.Source, Price: nilIfZero(s.Price), Ms: s.Took.Milliseconds(), Far: far}
		if a.Price == nil && s.Err != nil {
			a.Error = s.Err.Error()
			a.Excused = errors.Is(s.Err, price.ErrNotAsked) || errors.Is(s.Err, price.ErrNoSuchPair) || isHalted(&q, &s)
			a.Failed = !a.Excused
		}
		if c := s.Conversion; c != nil {
			a.Conversion = &Conversion{c.Pair, nilIfZero(c.Price), c.Leg.Pair, nilIfZero(c.Leg.Price)}
		}
		a.Capped = capOf(&s)
		p.Answers = append(p.Answers, a)
	}
	for i, a := range p.Answers {
		if a.Far && !p.isSplit() {
			p.Answers[i].Deviation = agreement.Deviation(*a.Price, all.lower)
		}
	}
	return p
}

func nilIfZero(p price.Price) *price.Price {
	if p.IsZero() {
		return nil
	}
	return &p
}

// medians holds the lower and upper median of a pair's source prices. They are equal for an odd count.
type medians struct {
	lower, upper price.Price
	prices       int // number of sources with a price
}

func mediansOf(q *price.Quote) medians {
	prices := make([]price.Price, 0, 16) // stays on the stack
	isConverted := false
	for i := range q.Sources {
		if s := &q.Sources[i]; !s.Price.IsZero() {
			prices = append(prices, s.Price)
			isConverted = isConverted || s.Conversion != nil
		}
	}
	// A wrong leg can put most sources in the wrong, so their median would blame the right ones.
	if isConverted && !q.Price.IsZero() {
		decided := cmp.Or(q.Uncapped, q.Price)
		return medians{lower: decided, upper: decided, prices: len(prices)}
	}
	if len(prices) == 0 {
		return medians{}
	}
	lower := price.LowerMedian(prices) // sorts them
	return medians{lower: lower, upper: prices[len(prices)/2], prices: len(prices)}
}

// distance returns how far own is from the median of the other prices, in ppm. With an even number of other
// prices, anything between their two medians has distance 0. As a result, only the outlier among three
// sources is flagged, while two sources that disagree are both flagged.
func (m *medians) distance(own price.Price) int64 {
	switch {
	case own.IsZero():
		return 0
	case own.Compare(m.upper) < 0: // excluding own, m.upper is the lower median of the rest
		return m.upper.Parts(own, m.upper)
	}
	return m.lower.Parts(m.lower, own)
}
