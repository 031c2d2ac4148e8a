package sender

import (
	"log/slog"
	"math/big"
	"sync"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/lru"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/relay/internal/spending"
)

// maxSent limits the number of transactions that are remembered per sender. The oldest is dropped first.
const maxSent = 16

// Wallet is the account that a relay's senders share. All exported fields are required.
type Wallet struct {
	RPC      string // GP_RELAYRPC, used only to redact it from errors
	Contract common.Address
	Key      signing.Key
	MaxFee   uint64   // wei per gas
	MaxSpend *big.Int // wei per day
	Ledger   *spending.Ledger

	senders  []*Sender
	mu       sync.Mutex // guards the following fields, and each sender's sent and reported
	proven   uint64     // the nonce after the last receipt
	provenIn uint64     // that receipt's block
}

// NewSender returns a sender for one provider. Create all senders before using any, and call SetAccount first.
func (w *Wallet) NewSender(chain Chain, name string, log *slog.Logger) *Sender {
	s := &Sender{
		Wallet: w, chain: chain, name: name, log: log, reported: noNonce, expected: noNonce,
		signatures: lru.NewBasicLRU[signing.Digest, signing.Signature](maxSent),
		gasMargin:  initialGasMargin, suggested: new(big.Int), vouched: new(big.Int),
	}
	w.senders = append(w.senders, s)
	return s
}

// shared returns all senders' recent transactions, and the nonces that their providers report.
func (w *Wallet) shared() (sent []offer, nonces []uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.senders {
		sent, nonces = append(sent, s.sent...), append(nonces, s.reported)
	}
	return sent, nonces
}

// share changes something that other senders read.
func (w *Wallet) share(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}
