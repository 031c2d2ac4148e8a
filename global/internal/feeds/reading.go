package feeds

import (
	"cmp"
	"errors"
	"regexp"
	"strings"
	"time"
	_ "time/tzdata" // a container may have no time zone files

	"github.com/theory/jsonpath"

	"github.com/gossip-price/gossip-price/global/input"
)

// MaxExponent bounds the power of ten that scales a price, in both directions.
const MaxExponent = 60

// Reading says how to get a price from an API's JSON, or from the array of words that a contract returns.
type Reading struct {
	Bid, Ask, Time string         // JSONPath expressions, which may be empty; without Ask, Bid is the price
	Zone           *time.Location // of a time that names none; may be nil
	Exponent       int            // the power of ten to multiply by, unless ExponentPath is set
	ExponentPath   string
	Invert         bool // applies after the exponent
	HaltIf         Condition
}

// Condition tests one value in a response. It is unset if Path is empty.
type Condition struct {
	Text    string // as written
	Path    string
	Value   string // to compare with
	Negated bool   // whether the condition is met by any other value instead
}

// parseReading parses the keys that APIs and contracts share. path validates a path for the kind.
func (p *parser) parseReading(v value, keys map[string]value, path func(string) (string, error)) Reading {
	switch hasBook := keys["bid"].isSet() || keys["ask"].isSet(); {
	case hasBook && keys["price"].isSet():
		p.failf(keys["price"], "set either price, or bid and ask")
	case hasBook:
		p.require(v, keys, "bid", "$.bid")
		p.require(v, keys, "ask", "$.ask")
	}
	if keys["exponent"].isSet() && keys["decimals"].isSet() {
		p.failf(keys["exponent"], "set either exponent or decimals")
	}
	if keys["timezone"].isSet() {
		p.require(v, keys, "time", "$.updated_at")
	}
	r := Reading{
		Bid:      cmp.Or(scalar(p, keys["price"], path), scalar(p, keys["bid"], path)),
		Ask:      scalar(p, keys["ask"], path),
		Time:     scalar(p, keys["time"], path),
		Zone:     scalar(p, keys["timezone"], parseZone),
		Exponent: -scalar(p, keys["decimals"], func(text string) (int, error) { return input.Int(text, 0, MaxExponent) }),
		Invert:   scalar(p, keys["invert"], input.Bool),
		HaltIf:   scalar(p, keys["halt_if"], func(text string) (Condition, error) { return parseCondition(text, path) }),
	}
	r.ExponentPath = scalar(p, keys["exponent"], func(text string) (_ string, err error) {
		if strings.HasPrefix(text, "$") {
			return path(text)
		}
		r.Exponent, err = input.Int(text, -MaxExponent, MaxExponent)
		return "", err
	})
	return r
}

func parsePath(text string) (string, error) {
	if _, err := jsonpath.Parse(placeholder.ReplaceAllString(text, "x")); err != nil {
		return "", errors.New("want a JSONPath expression such as $.data.price, $[0].price or $['last-price']")
	}
	return text, nil
}

var comparison = regexp.MustCompile(`^(.+?)\s*(==|!=)\s*([\w.-]+|'[\w .-]+'|"[\w .-]+")$`)

func parseCondition(text string, path func(string) (string, error)) (Condition, error) {
	c := Condition{Text: text, Path: text, Value: "true"}
	if parts := comparison.FindStringSubmatch(text); parts != nil {
		c = Condition{Text: text, Path: parts[1], Value: strings.Trim(parts[3], `'"`), Negated: parts[2] == "!="}
	}
	if _, err := parsePath(c.Path); err != nil {
		return c, errors.New("want the path of a boolean, such as $.halted, or a comparison such as $.status != open")
	}
	_, err := path(c.Path)
	return c, err
}

func parseZone(text string) (*time.Location, error) {
	zone, err := time.LoadLocation(text)
	if err != nil || text != "UTC" && !strings.Contains(text, "/") { // Local differs by node, and EST is wrong in summer
		return nil, errors.New("want an IANA time zone such as America/New_York or UTC")
	}
	return zone, nil
}
