package feeds

import (
	"errors"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// limitKeys are the keys that limit the price of a custom source or a pair.
var limitKeys = []string{"min", "max", "cap", "cap_growth", "cap_from"}

// parseCap parses the cap of the source or pair v, which has the given bounds.
func (p *parser) parseCap(v value, keys map[string]value, bounds price.Bounds) price.Cap {
	if keys["cap_growth"].isSet() || keys["cap_from"].isSet() {
		p.require(v, keys, "cap", "1.2")
		p.require(v, keys, "cap_growth", "9%")
		p.require(v, keys, "cap_from", "2027-01-01")
	}
	c := price.Cap{
		Initial: scalar(p, keys["cap"], input.Price),
		Growth:  scalar(p, keys["cap_growth"], ParsePPM),
		From:    scalar(p, keys["cap_from"], parseCapFrom),
	}
	switch {
	case c.Initial.IsZero():
	case c.Initial.Compare(bounds.Min) < 0:
		p.failf(keys["cap"], "want at least %s, the value of min", bounds.Min)
	case !bounds.Max.IsZero() && c.Initial.Compare(bounds.Max) >= 0:
		p.failf(keys["cap"], "it would never apply, because a price above max (%s) stops the pair: raise or remove max", bounds.Max)
	}
	return c
}

// parseCapFrom returns Unix seconds. It rejects a mistyped century, which would lift the cap or stop its growth.
func parseCapFrom(text string) (int64, error) {
	from, err := input.Time(text)
	if err == nil && from.Year()/100 != 20 {
		err = errors.New("want a date from 2000 to 2099, such as 2027-01-01")
	}
	return from.Unix(), err
}
