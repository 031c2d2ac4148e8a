package admin

import (
	"fmt"
	"strings"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
)

// Creation is the --json representation of a contract creation transaction.
type Creation struct {
	Contract  string        `json:"contract"`
	Data      hexutil.Bytes `json:"data"`
	Arguments hexutil.Bytes `json:"arguments"` // constructor arguments (the tail of Data), for block explorers
	Warnings  []string      `json:"warnings"`
}

// Deployment is the creation transaction for a GossipPrice, with its constructor arguments decoded.
type Deployment struct {
	Creation
	Network       string            `json:"network"`
	Signers       []signing.Address `json:"signers"`
	Quorum        int               `json:"quorum"`
	MaxAge        uint32            `json:"max_age_seconds"`
	Owner         signing.Address   `json:"owner"`
	UpcomingDates []time.Time       `json:"coming_dates"`
}

// Deploy returns the transaction that creates the network's contract. It rejects a roster that the constructor would
// revert on and, unless testChain is set, keys that would let anyone control the contract.
func (n Network) Deploy(owner signing.Address, testChain bool, now time.Time) (d Deployment, err error) {
	periods := n.Periods(now)
	if err := contracts.CheckTerm(periods[0].Term); err != nil {
		return d, fmt.Errorf("the contract would reject the roster: %w", err)
	}
	if public := n.publishedKeys(owner, now); len(public) > 0 && !testChain {
		return d, fmt.Errorf("publicly known private key for %s; use your own keys, or pass --test-chain",
			strings.Join(public, ", "))
	}
	d = Deployment{
		Network:       n.Name,
		Signers:       periods[0].Members,
		Quorum:        periods[0].Quorum,
		MaxAge:        uint32(n.MaxAge / time.Second),
		Owner:         owner,
		UpcomingDates: []time.Time{},
	}
	for _, period := range periods[1:] {
		d.UpcomingDates = append(d.UpcomingDates, period.From.UTC())
	}
	d.Creation, err = NewCreation("GossipPrice", d.Network, d.Signers, uint8(d.Quorum), d.MaxAge, d.Owner)
	d.Warnings = append(d.Warnings, n.periodWarnings(periods, now)...)
	d.Warnings = append(d.Warnings, n.KeyWarnings(owner, now)...)
	return d, err
}

// NewCreation returns the transaction that creates the named contract.
func NewCreation(name string, arguments ...any) (Creation, error) {
	data, encoded, err := contracts.Creation(name, arguments...)
	return Creation{Contract: name, Data: data, Arguments: encoded, Warnings: []string{}}, err
}
