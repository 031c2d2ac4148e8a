// Package spending owns the total of the fees that a relay has paid today. It may use one file and the clock, but no
// network.
//
// A transaction counts at its maximum cost from before it is sent, and then at what left the account. The total is
// stored, so that the daily limit still applies to a relay that keeps restarting.
package spending

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/big"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/node/internal/atomicfile"
)

const (
	secondsPerDay = 24 * 60 * 60
	// openNonces is how many nonces back a cost can still be corrected, as after a reorg.
	openNonces = 64
	// similarFactor is how far a fee may exceed those of the pushes around it.
	similarFactor = 4
)

// Ledger is the spending of one account. Days are in UTC by the local clock, so that no RPC response can reset
// the total. It is safe for concurrent use.
type Ledger struct {
	path func() string

	mu      sync.Mutex
	day     int64             // days since the Unix epoch
	charges map[uint64]Charge // by nonce, because only one transaction per nonce can be mined
}

// New returns a ledger. path is a function because the file's name includes the chain ID, which may be corrected.
func New(path func() string) *Ledger { return &Ledger{path: path, charges: map[uint64]Charge{}} }

// Spent returns today's total in wei, given the account's next nonce. It omits the charges from that nonce on,
// because those transactions have not been mined.
func (l *Ledger) Spent(next uint64) (*big.Int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	total, err := l.read()
	if err != nil {
		return nil, err
	}
	return total.Sub(total, l.sumFrom(next)), nil
}

// Cost returns what a nonce counts for.
func (l *Ledger) Cost(nonce uint64) *big.Int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.cost(nonce)
}

// Record changes a nonce's charge, and stores the new total.
func (l *Ledger) Record(nonce uint64, change func(*Charge)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	total, err := l.read()
	if err != nil {
		return err
	}
	before, old := l.sumFrom(0), l.charges[nonce]
	charge := old
	charge.Drops = map[string]*big.Int{}
	maps.Copy(charge.Drops, old.Drops)
	change(&charge)
	if l.charges[nonce] = charge; charge.Gas == nil && (charge.Offered == nil || charge.Offered.Sign() == 0) { // not the relay's
		delete(l.charges, nonce)
	}
	difference := before.Sub(l.sumFrom(0), before)
	if difference.Sign() == 0 && old.isReservation() == charge.isReservation() {
		return nil
	}
	if err := l.write(total.Add(total, difference)); err != nil {
		l.charges[nonce] = old
		return fmt.Errorf("track spending: %w", err)
	}
	maps.DeleteFunc(l.charges, func(each uint64, _ Charge) bool { return !charge.isReservation() && each+openNonces < nonce })
	return nil
}

func (l *Ledger) sumFrom(first uint64) *big.Int {
	sum := new(big.Int)
	for nonce := range l.charges {
		if nonce >= first {
			sum.Add(sum, l.cost(nonce))
		}
	}
	return sum
}

// read returns the total in the file. The charges are part of it, so they end when it is reset.
func (l *Ledger) read() (*big.Int, error) {
	var day int64
	total := new(big.Int)
	content, err := os.ReadFile(l.path())
	if err == nil {
		fields, nonce, reserved := bytes.NewReader(content), uint64(0), new(big.Int)
		_, err = fmt.Fscan(fields, &day, new(uint64), total)
		// A reservation may be most of the daily limit, so a restart must not mistake it for a payment.
		if _, missing := fmt.Fscan(fields, new(big.Int), &nonce, reserved); missing == nil && len(l.charges) == 0 {
			l.charges[nonce] = Charge{Offered: reserved}
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("track spending: read %s: %w; delete the file to reset today's total", l.path(), err)
	}
	l.day = time.Now().Unix() / secondsPerDay
	if day != l.day {
		clear(l.charges)
		total.SetInt64(0)
	}
	return total, nil
}

// write stores the total, and the largest reservation in it.
func (l *Ledger) write(total *big.Int) error {
	nonce, reserved := uint64(0), new(big.Int)
	for each, charge := range l.charges {
		if charge.isReservation() && charge.Offered.Cmp(reserved) > 0 {
			nonce, reserved = each, charge.Offered
		}
	}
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
