package source

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/theory/jsonpath"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source/internal/rules"
)

// readPrice returns a pair's price from a response and the price's time, unless it is halted, stale or out of
// bounds. The bounds apply after exponent and invert, and before conversion. date applies if the source has no time.
func (l *listing) readPrice(s *feeds.Source, root any, date, now time.Time) (rules.Result, time.Time) {
	d := document{root, &l.ticker}
	haltErr := d.checkHalt(s.HaltIf)
	if errors.Is(haltErr, price.ErrHalted) || errors.Is(haltErr, errAmbiguous) { // a halted source may omit its price
		return rules.Failed(haltErr), time.Time{}
	}
	bid, ask, err := d.bidAndAsk(s.Reading)
	p := bid.Middle(ask)
	if s.Invert {
		p = p.Div(one, price.ComputedDigits) // halving can add a digit
	}
	if p != l.lastRead {
		l.lastRead, l.lastReadTime = p, time.Time{}
	}
	at, timeErr := d.time(s, date, l.lastReadTime, now)
	l.lastReadTime = at
	if err := cmp.Or(err, haltErr, timeErr, s.Bounds.Check(p)); err != nil {
		return rules.Failed(err), at
	}
	// A rate's cap must outlast a donation to the vault even if the node restarts, so that the pair follows its leg.
	if err := l.capTrial.Check(p, s.Cap, now); err != nil && !l.isRate {
		return rules.Failed(err), at
	}
	return resultOfBook(bid, ask, p), at
}

// document is an API's decoded JSON or a contract's words, and the pair to look up in it.
type document struct {
	root any
	*ticker
}

// compile fills in the placeholders of a JSONPath expression, and parses it. Symbols are quoted unless they are
// valid as they stand.
func (d document) compile(template string) (*jsonpath.Path, error) {
	path, err := jsonpath.Parse(d.fill(template))
	if err != nil || !d.isPlain() {
		path, err = jsonpath.Parse(d.fill(quotePlaceholders(template)))
	}
	if err != nil {
		return nil, fmt.Errorf("%s is not valid JSONPath: put the symbol in brackets, as in ['{BASE}']", d.fill(template))
	}
	return path, nil
}

var errNull = errors.New("null")

func (d document) text(template string) (string, error) {
	value, err := d.scalar(template)
	return strings.TrimSpace(fmt.Sprint(value)), err
}

// scalar returns the single string, number or boolean that a JSONPath expression selects.
func (d document) scalar(template string) (any, error) {
	path, err := d.compile(template)
	if err != nil {
		return "", err
	}
	values := path.Select(d.root)
	switch {
	case len(values) == 0:
		return "", fmt.Errorf("%s matches nothing in the response", d.fill(template))
	case len(values) > 1:
		return "", fmt.Errorf("%s matches %d values: want exactly one", d.fill(template), len(values))
	}
	switch values[0].(type) {
	case string, json.Number, bool:
		return values[0], nil
	case nil:
		return "", fmt.Errorf("%s is %w: want a value", d.fill(template), errNull)
	}
	return "", fmt.Errorf("%s is an object or an array: want a single value", d.fill(template))
}

// bidAndAsk returns the bid and ask after scaling and inverting. If there is a single price, both are that price.
func (d document) bidAndAsk(r feeds.Reading) (bid, ask price.Price, _ error) {
	if words, _ := d.root.([]any); r.Bid == "" { // only a contract may omit the path
		// Five words may be Chainlink's round ID and an empty round, rather than a price and padding.
		if len(words) == 5 || slices.ContainsFunc(words[1:], func(word any) bool { return word != json.Number("0") }) {
			return bid, ask, errors.New(`the call returned several values: add a line such as 'price: "$[1]"'`)
		}
		r.Bid = "$[0]"
	}
	exponent, err := d.exponent(r)
	if err != nil {
		return bid, ask, err
	}
	bid, bidErr := d.price(r.Bid, exponent, r.Invert)
	ask, askErr := bid, error(nil)
	if r.Ask != "" {
		ask, askErr = d.price(r.Ask, exponent, r.Invert)
	}
	if r.Invert {
		bid, ask = ask, bid
	}
	return bid, ask, cmp.Or(bidErr, askErr)
}

func (d document) exponent(r feeds.Reading) (int, error) {
	if r.ExponentPath == "" {
		return r.Exponent, nil
	}
	text, err := d.text(r.ExponentPath)
	if err != nil {
		return 0, err
	}
	n := input.Rat(text)
	if n == nil || !n.IsInt() || n.Num().CmpAbs(big.NewInt(feeds.MaxExponent)) > 0 {
		return 0, fmt.Errorf("%s is not a whole number from -%d to %[2]d", d.fill(r.ExponentPath), feeds.MaxExponent)
	}
	return int(n.Num().Int64()), nil
}

func (d document) price(template string, exponent int, invert bool) (price.Price, error) {
	text, err := d.text(template)
	if err != nil {
		return price.Price{}, err
	}
	n := input.Rat(text)
	if n == nil || n.Sign() <= 0 {
		return price.Price{}, fmt.Errorf("%s is not a positive decimal number", d.fill(template))
	}
	n.Mul(n, powerOfTen(exponent))
	if invert {
		text = formatSignificant(n.Inv(n), price.ComputedDigits)
	} else if exponent != 0 {
		text = n.FloatString(price.Decimals)
	}
	p, err := parsePrice(text)
	if err != nil {
		return p, fmt.Errorf("%s is out of range: want a price from 10^-18 to 10^20, so check decimals or exponent",
			d.fill(template))
	}
	return p, nil
}

// checkHalt fails if the source is halted. It also fails if the value is missing, so that a mistyped or renamed
// field doesn't disable the check. A mistyped value does disable it with ==, whereas with != it stops the price.
// The check comes before the price is read, so an error response that has the field can pass for a halt.
func (d document) checkHalt(c feeds.Condition) error {
	if c.Path == "" {
		return nil
	}
	value, err := d.scalar(c.Path)
	isEqual, compareErr := compare(value, c.Value)
	isNull := errors.Is(err, errNull)
	isPresent := isNull || err == nil
	switch {
	case c.Value == "null" && isPresent:
		isEqual = isNull || isEqual
	case err != nil:
		return err
	case errors.Is(compareErr, errAmbiguous):
		return fmt.Errorf("comparing %s with %s is %w, because a digit and a letter may be one flag or two codes: "+
			"in halt_if, compare a flag with true or false, and a code with != and its value in an open market",
			d.fill(c.Path), c.Value, compareErr)
	case compareErr != nil:
		return fmt.Errorf("%s can't be compared with %s: compare it with one of its values in halt_if, "+
			"as in $.market != open", d.fill(c.Path), c.Value)
	}
	if isEqual != c.Negated {
		return fmt.Errorf("%w (%s)", price.ErrHalted, d.fill(c.Text))
	}
	return nil
}

var (
	errAmbiguous      = errors.New("ambiguous")
	errDifferentKinds = errors.New("values of different kinds")
)

// compare compares a value from a response with b as numbers, as flags or else as words. In a text field, a digit or
// a flag such as F may also be a word, like its other values.
func compare(value any, b string) (isEqual bool, _ error) {
	a := strings.TrimSpace(fmt.Sprint(value))
	_, isText := value.(string)
	x, y := input.Rat(a), input.Rat(b)
	flagA, errA := parseFlag(a)
	flagB, errB := parseFlag(b)
	areFlags := errA == nil && errB == nil
	// One character may be a status code, such as N for normal or F for frozen. Only a response of Y or N that is
	// compared with a digit is surely a flag.
	isYesOrNo := strings.EqualFold(a, "Y") || strings.EqualFold(a, "N")
	isSurelyFlag := isYesOrNo && y != nil
	mayBeCodes := isText && len(a) == 1 && len(b) == 1 && !isSurelyFlag
	hasNumber := x != nil || y != nil
	isWord := func(text string) bool { return !strings.EqualFold(text, "true") && !strings.EqualFold(text, "false") }
	switch {
	case x != nil && y != nil:
		return x.Cmp(y) == 0, nil
	case areFlags && !mayBeCodes:
		return flagA == flagB, nil
	case areFlags && flagA == flagB && hasNumber: // such as "1" and Y, which may be a flag or two codes
		return false, errAmbiguous
	case isText && isWord(a) && isWord(b):
		return strings.EqualFold(a, b), nil
	}
	return false, errDifferentKinds
}

func parseFlag(text string) (bool, error) {
	if n := input.Rat(text); n != nil {
		text = n.RatString()
	}
	return input.Bool(cmp.Or(map[string]string{"y": "yes", "n": "no"}[strings.ToLower(text)], text))
}

// time returns the price's time, and fails if that is too long ago. See chooseReading for previous.
func (d document) time(s *feeds.Source, date, previous, now time.Time) (time.Time, error) {
	if s.Time == "" {
		return date, checkAge("the response's Last-Modified time", date, now, s) // its other dates were checked already
	}
	text, err := d.text(s.Time)
	if err != nil {
		return time.Time{}, err
	}
	at, err := parseTime(text, s.Zone, previous, now)
	if err != nil {
		return at, fmt.Errorf("%s %w", d.fill(s.Time), err)
	}
	return at, checkAge("the price's time", at, now, s)
}

// maxLead is how far a source's clock may be ahead of the node's.
const maxLead = 2 * time.Minute

// checkAge enforces max_age. It also rejects a time in the future, which would never become stale.
func checkAge(what string, at, now time.Time, s *feeds.Source) error {
	switch {
	case now.Sub(at) > s.MaxAge:
		return fmt.Errorf("%w: %s is %s, more than max_age (%s) ago", rules.ErrStale, what, input.FormatTime(at), s.MaxAge)
	case at.Sub(now) > maxLead:
		return fmt.Errorf("%s is %s, which is in the future", what, input.FormatTime(at))
	}
	return nil
}
