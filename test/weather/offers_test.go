//go:build slow

package weather_test

import (
	"fmt"
	"math/big"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ethereum/go-ethereum/core/types"
)

// offer is a transaction that the relay sent.
type offer struct {
	*types.Transaction
	at    time.Time
	taken bool // the relay was told that the pool has it, or another one with its nonce
}

// offers are all transactions that a relay sent, in their order.
type offers struct {
	mu   sync.Mutex
	list []offer
}

func (o *offers) add(tx *types.Transaction, a answer) {
	taken := a.Error == nil || a.Error.Message == "already known" ||
		strings.Contains(a.Error.Message, "replacement transaction underpriced")
	o.mu.Lock()
	defer o.mu.Unlock()
	o.list = append(o.list, offer{tx, time.Now(), taken})
}

func (o *offers) all() []offer {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.list)
}

func (o *offers) refused() (count int) {
	for _, offer := range o.all() {
		if !offer.taken {
			count++
		}
	}
	return count
}

// rises returns how often an offer rightly outbid the one before it, and describes each other rise.
func rises(list []offer) (right int, wrong []string) {
	for i := 1; i < len(list); i++ {
		last := list[i-1]
		next := list[i]
		switch {
		case !exceeds(next.GasTipCap(), last.GasTipCap()) && !exceeds(next.GasFeeCap(), last.GasFeeCap()):
		case last.taken && last.Nonce() == next.Nonce():
			right++
		default:
			wrong = append(wrong, fmt.Sprintf("%s after %s", next, last))
		}
	}
	return right, wrong
}

// exceeds ignores the few wei of the base fee.
func exceeds(fee, earlier *big.Int) bool { return fee.Uint64() > earlier.Uint64()+10*baseFee }

func (o offer) String() string {
	const format = "(nonce %d, tip %d, fee cap %d, taken %t)"
	return fmt.Sprintf(format, o.Nonce(), o.GasTipCap(), o.GasFeeCap(), o.taken)
}
