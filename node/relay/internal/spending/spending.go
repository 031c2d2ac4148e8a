// Package spending owns the total of the fees that a relay has paid today. It may use one file and the clock, but no
// network.
//
// A transaction counts at its maximum cost from before it is sent until its receipt shows the actual cost. The total
// is stored, so that the daily limit still applies to a relay that keeps restarting.
package spending

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"os"
	"strconv"
	"time"

	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/node/internal/atomicfile"
)

const secondsPerDay = 24 * 60 * 60

// Ledger is the spending of one account. Days are in UTC by the local clock, so that no RPC response can reset
// the total. It is not safe for concurrent use.
type Ledger struct {
	path     func() string
	day      int64               // days since the Unix epoch
	reserved map[uint64]*big.Int // by nonce: the part of the day's total that no receipt has confirmed yet
}

// New returns a ledger. path is a function because the file's name includes the chain ID, which may be corrected.
func New(path func() string) *Ledger { return &Ledger{path: path, reserved: map[uint64]*big.Int{}} }

// Spent returns today's total in wei, given the account's next nonce. It omits reservations from that nonce on,
// because those transactions have not been mined.
func (l *Ledger) Spent(next uint64) (*big.Int, error) {
	total, err := l.read()
	if err != nil {
		return nil, err
	}
	for nonce, cost := range l.reserved {
		if nonce >= next {
			total.Sub(total, cost)
		}
	}
	return total, nil
}

// Reserved returns the amount that is reserved for a nonce.
func (l *Ledger) Reserved(nonce uint64) *big.Int { return cmp.Or(l.reserved[nonce], new(big.Int)) }

// Reserve replaces the amount that is reserved for a nonce. Only one transaction per nonce can be mined.
func (l *Ledger) Reserve(nonce uint64, cost *big.Int) error { return l.replace(nonce, cost, cost) }

// Settle replaces a nonce's reservation with the cost from its receipt.
func (l *Ledger) Settle(nonce uint64, cost *big.Int) error {
	defer delete(l.reserved, nonce)
	return l.replace(nonce, cost, new(big.Int))
}

func (l *Ledger) replace(nonce uint64, cost, reserved *big.Int) error {
	total, err := l.read()
	if err != nil {
		return err
	}
	if err := l.write(total.Add(total, cost).Sub(total, l.Reserved(nonce)), nonce, reserved); err != nil {
		return fmt.Errorf("track spending: %w", err)
	}
	l.reserved[nonce] = reserved
	return nil
}

// read returns the total in the file. The reservations are part of it, so they end when it is reset.
func (l *Ledger) read() (*big.Int, error) {
	var day int64
	total := new(big.Int)
	content, err := os.ReadFile(l.path())
	if err == nil {
		fields, nonce, reserved := bytes.NewReader(content), uint64(0), new(big.Int)
		_, err = fmt.Fscan(fields, &day, new(uint64), total)
		// The last reservation may be most of the daily limit, so a restart must not mistake it for a payment.
		if _, missing := fmt.Fscan(fields, new(big.Int), &nonce, reserved); missing == nil && reserved.Sign() > 0 {
			l.reserved[nonce] = reserved
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("track spending: read %s: %w; delete the file to reset today's total", l.path(), err)
	}
	l.day = time.Now().Unix() / secondsPerDay
	if day != l.day {
		clear(l.reserved)
		total.SetInt64(0)
	}
	return total, nil
}

func (l *Ledger) write(total *big.Int, nonce uint64, reserved *big.Int) error {
	line := fmt.Appendln(nil, l.day, 0, total, 0, nonce, reserved) // the zeros are part of the stored format
	return atomicfile.Write(l.path(), line, 0o666)
}

// Format formats wei as an amount of the native token, with nine decimals.
func Format(wei *big.Int) string { return inEther(wei).FloatString(9) }

// FormatShort formats an amount of the native token without trailing zeros or an exponent.
func FormatShort(ether float64) string { return strconv.FormatFloat(ether, 'f', -1, 64) }

// Ether converts wei to an amount of the native token (10^18 wei), for metrics.
func Ether(wei *big.Int) float64 {
	ether, _ := inEther(wei).Float64()
	return ether
}

func inEther(wei *big.Int) *big.Rat { return new(big.Rat).SetFrac(wei, big.NewInt(params.Ether)) }
