package client

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/nodehttp"
)

// Verifier checks rows offline, in the same way as a [Client]. It is safe for concurrent use.
type Verifier struct {
	network    string
	maxAge     time.Duration
	clockSkew  time.Duration
	signatures *consensus.Verifier
}

// NewVerifier returns a Verifier. It ignores config.Header and config.HTTPClient.
func NewVerifier(config Config) (*Verifier, error) {
	switch {
	case config.Network == "":
		return nil, errorf(ErrUsage, `set Config.Network to the network's name, such as "devnet"`)
	case config.MaxAge < time.Millisecond: // a bare number such as 60 is in nanoseconds
		return nil, errorf(ErrUsage, "Config.MaxAge is %s: set it to a duration such as 30 * time.Minute", config.MaxAge)
	case config.Quorum < 0:
		return nil, errorf(ErrUsage, "Config.Quorum is %d: set it to the network's quorum", config.Quorum)
	case config.ClockSkew < 0:
		return nil, errorf(ErrUsage, "Config.ClockSkew is %s: set it to a positive duration", config.ClockSkew)
	}
	members, err := parseRoster(config.Roster, config.Quorum)
	if err != nil {
		return nil, err
	}
	return &Verifier{
		network:    config.Network,
		maxAge:     config.MaxAge,
		clockSkew:  cmp.Or(config.ClockSkew, defaultClockSkew),
		signatures: (&consensus.Policy{Dated: members}).Verifier(),
	}, nil
}

func parseRoster(text []byte, quorum int) (*roster.Roster, error) {
	const fix = "set Config.Roster to the content of the network's roster.txt, as os.ReadFile returns it"
	if len(text) == 0 {
		return nil, errorf(ErrUsage, fix)
	}
	members, err := roster.Parse(bytes.NewReader(text), quorum)
	switch {
	case err == nil:
		return members.AtLeast(quorum), nil
	case errors.Is(err, roster.ErrNoQuorum):
		return nil, errorf(ErrUsage, "%w, or in Config.Quorum", err)
	case !bytes.ContainsAny(text, "\r\n"): // probably a path
		return nil, errorf(ErrRoster, "invalid roster: %w; %s", err, fix)
	}
	return nil, errorf(ErrRoster, "invalid roster: %w", err)
}

// Verify checks a row's signatures, network, pair and age, and returns its price. Use that price instead of the row's
// own fields, some of which aren't signed. The age counts back from now, so raise Config.MaxAge to verify old rows.
//
// The row is JSON from [Price.Row] or Postgres's row_to_json, the "proof" in /v1/prices/latest, or an element of
// "prices" in /v1/prices.
func (v *Verifier) Verify(row []byte, pair string) (Price, error) {
	if err := v.checkUsage(pair); err != nil {
		return Price{}, err
	}
	if objectOf(row)["sign_data"] == nil {
		return Price{}, errorf(ErrMalformed, `the data is not a row: pass a single one, such as a response's "proof" or one of its "prices"`)
	}
	return v.verifyFresh(row, pair, false)
}

// verifyFresh checks everything about a row, including its age. halted is whether the node reports a halt.
func (v *Verifier) verifyFresh(row []byte, pair string, halted bool) (Price, error) {
	p, err := v.verifyAnyAge(row, pair)
	if err != nil {
		return Price{}, err
	}
	if err := v.checkAge(p, time.Now(), halted); err != nil {
		return Price{}, err
	}
	return p, nil
}

// checkUsage checks what every call needs: a receiver from a constructor, and a valid pair.
func (v *Verifier) checkUsage(pair string) error {
	if v.signatures == nil {
		return errorf(ErrUsage, "create a Client with client.New, and a Verifier with client.NewVerifier")
	}
	if _, err := price.ParsePair(pair); err != nil {
		return errorf(ErrUsage, `invalid pair %.40q: write one pair in uppercase, such as "ETH-USD"`, pair)
	}
	return nil
}

// verifyAnyAge checks everything about a row except that it is recent.
func (v *Verifier) verifyAnyAge(data []byte, pair string) (Price, error) {
	row, err := decodeRow(data)
	if err != nil {
		return Price{}, err
	}
	if row.Network != v.network || string(row.Pair) != pair {
		return Price{}, errorf(ErrMismatch, "the row is for %.40q on %.80q, not %q on %q: check the network's name and the URL",
			row.Pair, row.Network, pair, v.network)
	}
	switch err := v.signatures.Verify(row); {
	case errors.Is(err, global.ErrQuorum):
		return Price{}, errorf(ErrQuorum, "%w: check that the roster, its dates and the quorum are current", err)
	case errors.Is(err, global.ErrSignature):
		return Price{}, errorf(ErrSignature, "%w: try another node", err)
	case err != nil:
		return Price{}, malformed(err)
	}
	p := priceOf(row)
	if ahead := max(time.Until(p.RoundTime), time.Until(p.ObservedTime)); ahead > v.clockSkew {
		return Price{}, errorf(ErrFuture, "the price is dated %s in the future: check this machine's clock", ahead.Round(time.Millisecond))
	}
	return p, nil
}

// checkAge returns an error if a price was too old at the given time. halted is whether the node reports a halt.
func (v *Verifier) checkAge(p Price, at time.Time, halted bool) error {
	age := at.Sub(p.datedAt())
	if age <= v.maxAge {
		return nil
	}
	advice := "try another node or raise the maximum age"
	if halted {
		advice = nodehttp.HaltAdvice
	}
	err := errorf(ErrStale, "the %s price is %s old, and the maximum age is %s: %s",
		p.Pair, age.Round(time.Millisecond), v.maxAge, advice)
	err.halted = halted
	return err
}

// decodeRow decodes a row without verifying it. consensus.Row also reads loosely formatted exports, so decodeRow adds
// the checks that make all clients reject the same rows for the same reasons.
func decodeRow(data []byte) (*consensus.Row, error) {
	var written struct {
		Price    jsontext.Value `json:"price"`
		SignData []struct {
			Signature string `json:"signature"`
		} `json:"sign_data"`
	}
	if len(data) > maxMessage || json.Unmarshal(data, &written) != nil {
		return nil, malformed(errors.New("the data is not a row"))
	}
	for _, entry := range written.SignData {
		if entry.Signature == "" {
			return nil, malformed(errors.New("an entry of sign_data has no signature"))
		} else if err := new(signing.Signature).UnmarshalText([]byte(entry.Signature)); err != nil {
			return nil, errorf(ErrSignature, "%w: try another node", err)
		}
	}
	var row consensus.Row
	if err := row.UnmarshalJSON(data); err != nil {
		return nil, malformed(err)
	}
	if row.Network == "" || row.Pair == "" || row.Price.IsZero() || row.Proof == nil {
		return nil, malformed(errors.New("the row's network, pair, price or proof is missing"))
	}
	// Postgres appends zeros. Another parser might read a leading one as octal.
	if !strings.HasPrefix(strings.Trim(string(written.Price), `"`), row.Price.String()) {
		return nil, malformed(fmt.Errorf("the price %.60s is not written as a plain decimal", written.Price))
	}
	return &row, nil
}
