package sender

import (
	"cmp"
	"context"
	"errors"
	"math/big"
	"slices"

	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/node/relay/internal/spending"
)

// submit sends tx. Its maximum cost is reserved unless the provider rejects it.
func (s *Sender) submit(ctx context.Context, tx offer) error {
	var reserved *big.Int
	if err := s.Ledger.Record(tx.Nonce(), func(c *spending.Charge) {
		tx.reservedBefore = cmp.Or(c.Offered, new(big.Int))
		reserved = larger(tx.reservedBefore, tx.Cost())
		c.Offered = reserved
	}); err != nil {
		return err
	}
	earlier := s.sent
	sent := append(slices.DeleteFunc(slices.Clone(earlier), func(o offer) bool { return o.Hash() == tx.Hash() }), tx)
	s.share(func() { s.sent = sent[max(len(sent)-maxSent, 0):] })
	err := contracts.PlainError(s.chain.SendTransaction(ctx, tx.Transaction), s.RPC)
	if !wasNotDelivered(err) {
		return err
	}
	if isUnderbid(err) { // after another rejection, a gateway's earlier attempt may still be mined
		s.share(func() { s.sent = earlier })
	}
	return errors.Join(err, s.Ledger.Record(tx.Nonce(), func(c *spending.Charge) {
		if c.Offered == reserved { // another sender may have made an offer meanwhile
			c.Offered = tx.reservedBefore
		}
	}))
}

// rivalOf returns the cheapest transaction of another sender that may keep tx out of a mempool.
func (s *Sender) rivalOf(tx offer) (rival offer, found bool) {
	sent, _ := s.shared()
	for _, o := range sent {
		isInTheWay := o.from != s && o.Nonce() == tx.Nonce() && !tx.bid.replaces(o.bid)
		if isInTheWay && (!found || o.bid.tip.Cmp(rival.bid.tip) < 0) {
			rival, found = o, true
		}
	}
	return rival, found
}
