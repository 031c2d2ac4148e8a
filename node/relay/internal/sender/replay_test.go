package sender_test

// scripts/bench.sh also compiles this file into an earlier commit. It must therefore be self-contained, and use only
// the package's exported names.

import (
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/relay/internal/sender"
	"github.com/gossip-price/gossip-price/node/relay/internal/spending"
)

const (
	replayMaxFee = 300 * params.GWei
	// No push starts this close to either end of a recording, so that each has a history and time to be mined.
	edgeBlocks = 20
)

// block is one row of a recording. Fees are in wei per gas.
type block struct {
	base float64
	used float64             // share of the gas limit
	tips map[float64]float64 // by percentile; empty if only base fees were recorded
}

type recording struct {
	name      string
	blockTime time.Duration
	blocks    []block
}

// blockTimeOf derives the block time from the first word of a recording's name.
func blockTimeOf(name string) (time.Duration, error) {
	word, _, _ := strings.Cut(name, "-")
	switch word {
	case "ethereum":
		return 12 * time.Second, nil
	case "base", "optimism", "polygon":
		return 2 * time.Second, nil
	case "arbitrum":
		return time.Second / 4, nil
	}
	if blockTime, err := time.ParseDuration(word); err == nil && blockTime > 0 {
		return blockTime, nil
	}
	return 0, fmt.Errorf("unknown chain %q; start the name with its block time, as in 5s-%s.csv", word, name)
}

// parseRecording reads a CSV file with a header, decimal numbers and one row per consecutive block. The file's name
// sets the block time, as in ethereum-2025-10.csv or 5s-gnosis.csv.
//
// To record fees, call eth_feeHistory with ["0x400", "latest", [0, 5, 10, 20, 25, 50]]. For a past event, query an
// archive node, and replace "latest" with the number of the event's last block. The columns are, in order:
//
//   - block: the block's number, counting from oldestBlock
//   - base: baseFeePerGas, in wei
//   - used: gasUsedRatio
//   - p0, p5, p10, p20, p25, p50: reward, in wei. Without these columns, any tip is enough.
func parseRecording(name, text string) (r recording, err error) {
	r.name = name
	if r.blockTime, err = blockTimeOf(name); err != nil {
		return r, err
	}
	rows, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err != nil {
		return r, err
	}
	if len(rows) <= 1+2*edgeBlocks || !strings.HasPrefix(text, "block,base,used") {
		return r, fmt.Errorf("want a header that starts with block,base,used, and more than %d blocks", 2*edgeBlocks)
	}
	var previous float64
	for i, row := range rows[1:] {
		values, tips := map[string]float64{}, map[float64]float64{}
		for j, column := range rows[0] {
			percentile, err := strconv.ParseFloat(strings.TrimPrefix(column, "p"), 64)
			isTip := err == nil
			if j > 2 && !isTip {
				continue
			}
			if values[column], err = strconv.ParseFloat(row[j], 64); err != nil || values[column] < 0 {
				return r, fmt.Errorf("line %d: %s is %q, want a number of at least 0", i+2, column, row[j])
			}
			if isTip {
				tips[percentile] = values[column]
			}
		}
		if i > 0 && values["block"] != previous+1 {
			return r, fmt.Errorf("line %d: got block %s, want %.0f", i+2, row[0], previous+1)
		}
		previous = values["block"]
		r.blocks = append(r.blocks, block{values["base"], values["used"], tips})
	}
	return r, nil
}

// recordedChain serves a recording's fees, and has a mempool for one nonce.
type recordedChain struct {
	sender.Chain // nil, because bidding needs no other methods
	recording
	t      *testing.T
	head   int
	pooled *types.Transaction
}

func wei(amount float64) *big.Int { return big.NewInt(int64(amount)) }

func percentileOf(values []float64, percentile int) float64 {
	if len(values) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(values))[(len(values)-1)*percentile/100]
}

func (c *recordedChain) tipAt(b block, percentile float64) *big.Int {
	tip, found := b.tips[percentile]
	if !found && len(b.tips) > 0 { // the sender would tolerate an error, and bid blindly
		c.t.Fatalf("%s is missing the column p%g", c.name, percentile)
	}
	return wei(tip)
}

func (c *recordedChain) latest(count int) []block { return c.blocks[max(c.head+1-count, 0) : c.head+1] }

// SuggestGasTipCap imitates Geth: the 60th percentile of the lowest tips of 20 blocks, ignoring tips below 2 wei.
func (c *recordedChain) SuggestGasTipCap(context.Context) (*big.Int, error) {
	var lowest []float64
	for _, b := range c.latest(20) {
		tips := slices.DeleteFunc(slices.Collect(maps.Values(b.tips)), func(tip float64) bool { return tip < 2 })
		if len(tips) > 0 {
			lowest = append(lowest, slices.Min(tips))
		}
	}
	tip := percentileOf(lowest, 60)
	if chain, _, _ := strings.Cut(c.name, "-"); chain == "base" || chain == "optimism" {
		tip = max(tip, 1e6) // what their RPCs suggested in October 2025, although blocks had far lower tips
	}
	return wei(tip), nil
}

func (c *recordedChain) SuggestGasPrice(ctx context.Context) (*big.Int, error) {
	tip, err := c.SuggestGasTipCap(ctx)
	return tip.Add(tip, wei(c.blocks[c.head].base)), err
}

func (c *recordedChain) FeeHistory(
	_ context.Context, count uint64, _ *big.Int, percentiles []float64,
) (*ethereum.FeeHistory, error) {
	history := new(ethereum.FeeHistory)
	for _, b := range c.latest(int(count)) {
		var tips []*big.Int
		for _, percentile := range percentiles {
			tips = append(tips, c.tipAt(b, percentile))
		}
		history.Reward = append(history.Reward, tips)
		history.GasUsedRatio = append(history.GasUsedRatio, b.used)
	}
	return history, nil
}

func (*recordedChain) EstimateGas(context.Context, ethereum.CallMsg) (uint64, error) {
	return params.TxGas, nil
}

func (c *recordedChain) SendTransaction(_ context.Context, tx *types.Transaction) error {
	return c.add(tx)
}

func (c *recordedChain) add(tx *types.Transaction) error {
	if old := c.pooled; old != nil && old.Hash() != tx.Hash() {
		isRaised := func(fee, old *big.Int) bool { return fee.Cmp(old) > 0 && 10*fee.Int64() >= 11*old.Int64() }
		if !isRaised(tx.GasTipCap(), old.GasTipCap()) || !isRaised(tx.GasFeeCap(), old.GasFeeCap()) {
			return errors.New("replacement transaction underpriced")
		}
	}
	c.pooled = tx
	return nil
}

// push bids until a block includes the transaction, or the recording ends. It returns the price paid per gas.
func (c *recordedChain) push(s *sender.Sender, neededPercentile float64) (price float64, mined bool) {
	ctx := c.t.Context()
	for c.head+1 < len(c.blocks) {
		head := &types.Header{
			Number: big.NewInt(int64(c.head)), BaseFee: wei(c.blocks[c.head].base), Time: uint64(time.Now().Unix()),
		}
		_, err := s.SetAccount(ctx, sender.Account{ChainID: big.NewInt(1), Head: head, Slot: uint64(c.head), Balance: s.MaxSpend}, time.Now())
		if err == nil && !s.IsBusy(time.Now()) {
			err = s.Send(ctx, nil)
		}
		if err != nil && !errors.Is(err, sender.ErrFeeTooLow) {
			c.t.Fatalf("%s, line %d: %v", c.name, c.head+2, err)
		}
		global.Wait(ctx, c.blockTime)
		c.head++
		b := c.blocks[c.head]
		if c.pooled == nil || b.used == 0 {
			continue
		}
		if tip, err := c.pooled.EffectiveGasTip(wei(b.base)); err == nil && tip.Cmp(c.tipAt(b, neededPercentile)) >= 0 {
			return b.base + float64(tip.Int64()), true
		}
	}
	return 0, false
}

// score summarizes the pushes of one replay.
type score struct {
	Median, P95, Longest float64 // delay in blocks; 1 is the next block
	Price                float64 // mean gwei per gas of the mined pushes
	Unmined              int
}

func (s score) String() string {
	text := fmt.Sprintf("%g, %g, %g; %.3g", s.Median, s.P95, s.Longest, s.Price)
	if s.Unmined > 0 {
		text += fmt.Sprintf("; %d unmined", s.Unmined)
	}
	return text
}

// replay starts a push at each block, in virtual time. A tip is mined if it reaches a block's neededPercentile.
func (r recording) replay(t *testing.T, neededPercentile float64, scratch string) (result score) {
	key, err := signing.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	var delays []float64
	var paid float64
	synctest.Test(t, func(t *testing.T) {
		for start := edgeBlocks; start < len(r.blocks)-edgeBlocks; start++ {
			chain := &recordedChain{recording: r, t: t, head: start}
			wallet := &sender.Wallet{
				Key: key, MaxFee: replayMaxFee, MaxSpend: wei(params.Ether),
				Ledger: spending.New(func() string { return filepath.Join(scratch, "spent") }),
			}
			s := wallet.NewSender(chain, "provider", slog.New(slog.DiscardHandler))
			price, mined := chain.push(s, neededPercentile)
			delays = append(delays, float64(chain.head-start))
			paid += price
			if !mined {
				result.Unmined++
			}
		}
	})
	result.Median, result.P95, result.Longest = percentileOf(delays, 50), percentileOf(delays, 95), slices.Max(delays)
	result.Price = paid / params.GWei / float64(max(len(delays)-result.Unmined, 1))
	return result
}

type verdict string

const (
	same    verdict = "same"
	similar verdict = "similar"
	better  verdict = "better"
	worse   verdict = "worse"
)

// against ignores the longest delay, which depends on a single push.
func (s score) against(baseline score) verdict {
	const priceMargin = 1.1
	switch {
	case s == baseline:
		return same
	case s.Median > baseline.Median, s.P95 > baseline.P95, s.Unmined > baseline.Unmined,
		s.Price > priceMargin*baseline.Price:
		return worse
	case s.Median < baseline.Median, s.P95 < baseline.P95, s.Unmined < baseline.Unmined,
		priceMargin*s.Price < baseline.Price:
		return better
	}
	return similar
}

// isAcceptable reports whether the bids are unchanged, or better somewhere and worse nowhere.
func isAcceptable(rows map[verdict]int) bool {
	return rows[worse] == 0 && (rows[better] > 0 || rows[similar] == 0)
}

// replayDirectory returns the scores of all recordings, by the first two cells of their row in the table.
func replayDirectory(t *testing.T, dir, scratch string) map[string]score {
	files, err := filepath.Glob(filepath.Join(dir, "*.csv"))
	if err != nil || len(files) == 0 {
		t.Fatalf("found no .csv files in %s", dir)
	}
	scores := map[string]score{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		r, err := parseRecording(strings.TrimSuffix(filepath.Base(file), ".csv"), string(text))
		if err != nil {
			t.Fatalf("read %s: %v", file, err)
		}
		if len(r.blocks[0].tips) == 0 {
			scores[r.name+" | none"] = r.replay(t, 0, scratch)
			continue
		}
		for _, needed := range []float64{10, 25, 50} { // a recording doesn't show which tips were left out
			scores[fmt.Sprintf("%s | p%g", r.name, needed)] = r.replay(t, needed, scratch)
		}
	}
	return scores
}

// This is the benchmark behind "scripts/bench.sh relay fees", which runs it first in the baseline's source tree.
func TestBiddingMatchesOrBeatsBaseline(t *testing.T) {
	t.Parallel()
	dir, scratch := os.Getenv("TEST_FEES"), os.Getenv("TEST_FEES_SCRATCH")
	if dir == "" || scratch == "" {
		t.Skip("run scripts/bench.sh relay fees DIR")
	}
	scores, baselinePath := replayDirectory(t, dir, scratch), filepath.Join(scratch, "baseline.json")
	if os.Getenv("TEST_FEES_IS_BASELINE") != "" {
		encoded, err := json.Marshal(scores)
		if err := errors.Join(err, os.WriteFile(baselinePath, encoded, 0o600)); err != nil {
			t.Fatal(err)
		}
		return
	}
	var baseline map[string]score
	encoded, err := os.ReadFile(baselinePath)
	if err := errors.Join(err, json.Unmarshal(encoded, &baseline)); err != nil {
		t.Fatal(err)
	}
	t.Log("\n| Recording | Tip needed | Baseline: median, p95, longest delay in blocks; gwei per gas | Checkout | Result |" +
		"\n|---|---|---|---|---|")
	rows := map[verdict]int{}
	for _, row := range slices.Sorted(maps.Keys(scores)) {
		result := scores[row].against(baseline[row])
		rows[result]++
		t.Logf("\n| %s | %s | %s | %s |", row, baseline[row], scores[row], result)
	}
	if !isAcceptable(rows) {
		t.Errorf("the changed bids are better in %d rows and worse in %d, want at least 1 and 0", rows[better], rows[worse])
	}
}

// generateRecording returns enough identical blocks for two pushes.
func generateRecording(columns, values string) string {
	lines := []string{"block," + columns}
	for i := range 2*edgeBlocks + 2 {
		lines = append(lines, fmt.Sprintf("%d,%s", 100+i, values))
	}
	return strings.Join(lines, "\n")
}

func TestReplayMeasuresDelayAndPrice(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"ethereum-bundles.csv": generateRecording("base,used,p10,p20,p25,p50,note", "5e9,1,1e9,1e9,3e9,4e9,full"),
		"5s-spike.csv":         generateRecording("base,used", "400e9,0.5"),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want := map[string]score{
		"ethereum-bundles | p10": {1, 1, 1, 6.25, 0},
		"ethereum-bundles | p25": {3, 3, 3, 9, 0}, // the first retry offers the median tip
		"ethereum-bundles | p50": {3, 3, 3, 9, 0},
		"5s-spike | none":        {20, 20, 21, 0, 2},
	}
	if got := replayDirectory(t, dir, t.TempDir()); !maps.Equal(got, want) {
		t.Errorf("scores = %v, want %v", got, want)
	}
}

func TestInvalidRecordingIsRejected(t *testing.T) {
	t.Parallel()
	valid := generateRecording("base,used", "1,1")
	for _, test := range []struct{ name, text, want string }{
		{"gnosis", valid, "block time"},
		{"base", "", "40 blocks"},
		{"base", generateRecording("used", "1"), "block,base,used"},
		{"base", generateRecording("base,used,p50", "1,1,0x10"), "line 2: p50"},
		{"base", valid + "\n200,1,1", "want 142"},
	} {
		if _, err := parseRecording(test.name, test.text); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("error = %v, want one that mentions %q", err, test.want)
		}
	}
}

func TestChangedBidsMustWin(t *testing.T) {
	t.Parallel()
	baseline, faster := score{2, 4, 8, 100, 0}, score{2, 3, 9, 105, 0}
	for name, test := range map[string]struct {
		scores []score
		want   bool
	}{
		"unchanged":         {[]score{baseline}, true},
		"faster":            {[]score{baseline, faster}, true},
		"cheaper":           {[]score{{2, 4, 8, 80, 0}}, true},
		"merely different":  {[]score{{2, 4, 7, 101, 0}}, false},
		"faster but costly": {[]score{{1, 1, 1, 120, 0}}, false},
		"slower elsewhere":  {[]score{faster, {2, 5, 8, 50, 0}}, false},
		"stuck elsewhere":   {[]score{faster, {2, 4, 8, 100, 1}}, false},
	} {
		rows := map[verdict]int{}
		for _, s := range test.scores {
			rows[s.against(baseline)]++
		}
		if got := isAcceptable(rows); got != test.want {
			t.Errorf("%s: acceptable = %t with %v, want %t", name, got, rows, test.want)
		}
	}
}
