// Package spending tracks how much a relay's account has spent today. The total is stored in a file, so that
// the daily limit still applies to a relay that keeps restarting.
package spending

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/big"
	"os"

	"github.com/ethereum/go-ethereum/params"
)

const secondsPerDay = 24 * 60 * 60

// record is the content of the file.
type record struct {
	day     uint64 // days since the Unix epoch, by the chain's clock
	nonce   uint64
	spent   *big.Int // on that day, in wei
	balance *big.Int // in wei
}

func (r record) String() string { return fmt.Sprintln(r.day, r.nonce, r.spent, r.balance) }

// Count records the account's nonce and balance at a block, and returns the wei spent on that block's day
// (UTC). Whenever the nonce has increased, it adds the drop in balance, so transactions sent by other
// programs are included. A deposit between two calls masks an equal amount of spending.
func Count(path string, blockTime, nonce uint64, balance *big.Int, log *slog.Logger) (*big.Int, error) {
	next := record{day: blockTime / secondsPerDay, nonce: nonce, spent: new(big.Int), balance: balance}
	last, err := read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return next.spent, write(path, next)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w; delete the file to reset today's total", path, err)
	}
	if last.day == next.day {
		next.spent.Set(last.spent)
	}
	// A lower nonce means a reorg or a lagging RPC. Keep the record, or transactions would be counted twice.
	if last.day == next.day && nonce < last.nonce {
		return next.spent, nil
	}
	cost := new(big.Int).Sub(last.balance, balance)
	if nonce > last.nonce && cost.Sign() > 0 {
		next.spent.Add(next.spent, cost)
		log.Info("fees paid", "transactions", nonce-last.nonce, "coins", Format(cost), "today", Format(next.spent))
	}
	if next.String() == last.String() {
		return next.spent, nil
	}
	return next.spent, write(path, next)
}

func read(path string) (record, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return record{}, err
	}
	r := record{spent: new(big.Int), balance: new(big.Int)}
	_, err = fmt.Sscan(string(content), &r.day, &r.nonce, r.spent, r.balance)
	return r, err
}

func write(path string, r record) error {
	file, err := os.Create(path + ".new")
	if err != nil {
		return err
	}
	_, err = file.WriteString(r.String())
	// Without Sync, a crash could leave an empty file.
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	return os.Rename(file.Name(), path)
}

// Format formats wei as an amount of the native token, with nine decimals.
func Format(wei *big.Int) string { return inEther(wei).FloatString(9) }

// Ether converts wei to an amount of the native token (10^18 wei), for metrics.
func Ether(wei *big.Int) float64 {
	ether, _ := inEther(wei).Float64()
	return ether
}

func inEther(wei *big.Int) *big.Rat { return new(big.Rat).SetFrac(wei, big.NewInt(params.Ether)) }
