// Package spending counts what has left a relay's account today. The count is in a file, so a relay that
// starts again and again keeps to its ceiling.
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
	day     uint64 // since 1970, by the chain's clock
	nonce   uint64
	spent   *big.Int // on that day, in wei
	balance *big.Int // in wei
}

func (r record) String() string { return fmt.Sprintln(r.day, r.nonce, r.spent, r.balance) }

// Count takes the account's nonce and balance at a block, and returns the wei spent on the day (UTC) of that
// block. It adds the fall of the balance whenever the nonce has grown, so transactions of other programs
// count too. A deposit between two calls hides as much of the cost between them.
func Count(path string, blockTime, nonce uint64, balance *big.Int, log *slog.Logger) (*big.Int, error) {
	next := record{day: blockTime / secondsPerDay, nonce: nonce, spent: new(big.Int), balance: balance}
	last, err := read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return next.spent, write(path, next)
	}
	if err != nil {
		return nil, fmt.Errorf("remove %s to start at zero: %w", path, err)
	}
	if last.day == next.day {
		next.spent.Set(last.spent)
	}
	// The nonce fell: a reorganisation, or an RPC that lags. Keep the record, or transactions count twice.
	if last.day == next.day && nonce < last.nonce {
		return next.spent, nil
	}
	cost := new(big.Int).Sub(last.balance, balance)
	if nonce > last.nonce && cost.Sign() > 0 {
		next.spent.Add(next.spent, cost)
		log.Info("paid", "transactions", nonce-last.nonce, "coins", Format(cost), "today", Format(next.spent))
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
	// Without Sync a crash may leave an empty file.
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	return os.Rename(file.Name(), path)
}

// Format returns wei as coins with nine decimals.
func Format(wei *big.Int) string { return inCoins(wei).FloatString(9) }

// Coins returns wei as coins, for metrics.
func Coins(wei *big.Int) float64 {
	coins, _ := inCoins(wei).Float64()
	return coins
}

func inCoins(wei *big.Int) *big.Rat { return new(big.Rat).SetFrac(wei, big.NewInt(params.Ether)) }
