package relay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/forge"
)

// In these tests a letter from a to e is a member, and "3abcd" is a term: three of four members.

func keysOf(t *testing.T, letters string) (keys []signing.Key) {
	t.Helper()
	all := forge.Keys(t, 5)
	for _, letter := range letters {
		keys = append(keys, all[letter-'a'])
	}
	return keys
}

func parseTerm(t *testing.T, term string) roster.Term {
	t.Helper()
	return roster.Term{Members: forge.Addresses(keysOf(t, term[1:])), Quorum: int(term[0] - '0')}
}

// writeRoster writes terms that follow each other: the second an hour after start, the third two hours.
func writeRoster(t *testing.T, path string, start time.Time, terms ...string) {
	t.Helper()
	date := func(name string, hours int) string {
		if hours == 0 || hours == len(terms) {
			return ""
		}
		return name + "=" + start.Add(time.Duration(hours)*time.Hour).UTC().Format(time.RFC3339)
	}
	var text bytes.Buffer
	for i, term := range terms {
		fmt.Fprintln(&text, "quorum="+term[:1], date("from", i))
		for _, member := range parseTerm(t, term).Members {
			fmt.Fprintln(&text, member, date("from", i), date("until", i+1))
		}
	}
	if err := os.WriteFile(path, text.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
}

func signedBy(t *testing.T, row consensus.Row, letters string) consensus.Row {
	t.Helper()
	row.SignData = nil
	for _, key := range keysOf(t, letters) {
		signature, err := key.Sign(consensus.PricesDigest(signing.NewDomain(row.Network), row.Root()))
		if err != nil {
			t.Fatal(err)
		}
		row.SignData = append(row.SignData, consensus.Attestation{Signer: key.Address(), Signature: signature})
	}
	return row
}

// subsets returns each choice of so many letters.
func subsets(letters string, size int) (all []string) {
	if size == 0 {
		return []string{""}
	}
	for i := range len(letters) {
		for _, rest := range subsets(letters[i+1:], size-1) {
			all = append(all, letters[i:i+1]+rest)
		}
	}
	return all
}

func (c *testChain) configure(term string) {
	c.t.Helper()
	parsed := parseTerm(c.t, term)
	signers := addresses(parsed.Members)
	_, err := c.reader.contract.Transact(c.owner, "configure", signers, uint8(parsed.Quorum), uint32(90))
	if err != nil {
		c.t.Fatal(err)
	}
	c.backend.Commit()
}

// rosterRelay returns a relay that pushes every price, and has a roster that changes each hour.
func (c *testChain) rosterRelay(terms ...string) *Relay {
	c.t.Helper()
	o := c.options(0)
	o.Threshold = 0
	o.SignersFile = filepath.Join(o.DataDir, "roster.txt")
	writeRoster(c.t, o.SignersFile, c.row("1", 0).RoundTime.Time, terms...)
	return c.relay(o)
}

// arrives reports whether the relay brings a price to the contract. If the relay refuses the price, the
// contract must refuse it too.
func (c *testChain) arrives(r *Relay, usd, signers string) bool {
	c.t.Helper()
	row := signedBy(c.t, c.row(usd, 0), signers)
	refused := r.take(row)
	if err := c.blocks(3, r); err != nil {
		c.t.Fatal(err)
	}
	if refused != nil {
		_, err := r.transaction(c.t.Context(), []consensus.Row{withSigners(row, r.configured.Term)})
		if !errors.Is(err, refusal("TooFewSignatures")) {
			c.t.Errorf("the relay says %v, the contract %v", refused, err)
		}
	}
	return c.has() == usd+".00"
}

// TestChangeOrders runs the orders of docs/onchain.md. A step is the network's term, a slash and the
// contract's. In each step every possible quorum signs a price.
func TestChangeOrders(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		steps string
		lost  int
	}{
		"add":     {"3abcd/3abcd 4abcde/3abcd 4abcde/4abcde", 0},
		"remove":  {"4abcde/4abcde 4abcde/3bcde 3bcde/3bcde", 0},
		"replace": {"3abcd/3abcd 4abcde/3abcd 4abcde/3bcde 3bcde/3bcde", 0},
		"raise":   {"3abcd/3abcd 4abcd/3abcd 4abcd/4abcd", 0},
		"lower":   {"4abcd/4abcd 4abcd/3abcd 3abcd/3abcd", 0},
		"stolen":  {"3abcd/3abcd 3bcd/3abcd 3bcd/3bcd", 0},

		"add to the contract first":     {"3abcd/3abcd 3abcd/4abcde 4abcde/4abcde", 4},
		"remove from the network first": {"4abcde/4abcde 3bcde/4abcde 3bcde/3bcde", 4},
		"replace at one date":           {"3abcd/3abcd 3bcde/3abcd 3bcde/3bcde", 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var networkTerms, contractTerms []string
			for step := range strings.FieldsSeq(test.steps) {
				network, contract, _ := strings.Cut(step, "/")
				networkTerms = append(networkTerms, network)
				contractTerms = append(contractTerms, contract)
			}
			c := newChain(t)
			r := c.rosterRelay(networkTerms...)
			var offered, lost int
			for i, term := range networkTerms {
				c.configure(contractTerms[i])
				if err := c.blocks(1, r); err != nil {
					t.Fatal(err)
				}
				for _, signers := range subsets(term[1:], parseTerm(t, term).Quorum) {
					offered++
					if !c.arrives(r, strconv.Itoa(3000+offered), signers) {
						lost++
					}
				}
				c.wait(time.Hour)
			}
			t.Logf("%d of %d prices are lost", lost, offered)
			if lost != test.lost {
				t.Errorf("want %d", test.lost)
			}
		})
	}
}

// The owner may send configure while a price waits for its turn.
func TestConfigureWhilePriceWaits(t *testing.T) {
	t.Parallel()
	c := newChain(t)
	c.configure("3abcd")
	r := c.relay(c.options(0))
	c.give(signedBy(t, c.row("3000", 0), "abce"), r)
	c.configure("3bcde")
	c.expect("with other signers", "3000.00", 1, r)
}

func TestStolenKey(t *testing.T) {
	t.Parallel()
	c := newChain(t)
	c.configure("3abcd")
	r := c.rosterRelay("3abcd", "3bcde")
	var log bytes.Buffer
	r.Log = slog.New(slog.NewTextHandler(&log, nil))
	c.give(signedBy(t, c.row("3000", 0), "abc"), r)
	c.expect("before its until=", "3000.00", 1, r)
	c.wait(time.Hour)
	for signers, want := range map[string]string{"abc": "by the roster", "abce": "of the contract"} {
		err := r.take(signedBy(t, c.row("9000", 0), signers))
		if !errors.Is(err, global.ErrQuorum) || !strings.Contains(err.Error(), want) {
			t.Errorf("signed by %s: %v", signers, err)
		}
	}
	c.expect("after its until=", "3000.00", 1, r)
	if strings.Count(log.String(), "needs other settings") != 1 {
		t.Errorf("want one warning: %s", &log)
	}
}

// watchFor lets a relay follow its roster for some virtual time.
func watchFor(t *testing.T, r *Relay, d time.Duration) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), d)
		defer cancel()
		r.watchRoster(ctx)
	})
}

func TestNewRosterDropsForgedPrice(t *testing.T) {
	t.Parallel()
	c := newChain(t)
	c.configure("3abcd")
	r := c.rosterRelay("3abcd")
	c.give(signedBy(t, c.row("9000", 86400), "abc"), r)
	writeRoster(t, r.SignersFile, time.Time{}, "3bcd")
	watchFor(t, r, 11*time.Second)
	c.expect("the forged price", "none", 0, r)
	c.give(signedBy(t, c.row("3000", 0), "bcd"), r)
	c.expect("an older, true one", "3000.00", 1, r)
}

func TestWarningsLeaveRelayReady(t *testing.T) {
	t.Parallel()
	c := newChain(t)
	c.configure("4abcd")
	r := c.rosterRelay("4abcd", "3abcd")
	if err := os.Remove(r.SignersFile); err != nil {
		t.Fatal(err)
	}
	watchFor(t, r, 11*time.Second)
	r.streams.Add(1)
	r.report(t.Context(), nil)
	checks := fmt.Sprint(r.Checks())
	for _, want := range []string{"roster warning read roster", "contract warning from", "], 3, 90) before"} {
		if !strings.Contains(checks, want) || len(r.Ready()) > 0 {
			t.Errorf("want %q and a ready relay: %s", want, checks)
		}
	}
	if checks := c.reader.Checks(); len(checks) != 2 {
		t.Errorf("without a roster: %v", checks)
	}
}

func TestAdvice(t *testing.T) {
	t.Parallel()
	start := time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC)
	for _, test := range []struct{ contract, network, want string }{
		{"3abcd", "3abcd 4abcde", ""},
		{"3abcd", "3abcd 4abcd", ""},
		{"4abcde", "3abcd", "configure([a,b,c,d], 3, 90) at once."},
		{"4abcd", "4abcd 3abcd", "configure([a,b,c,d], 3, 90) before 01:00:00Z."},
		{"4abcde", "4abcde 3bcde", "configure([b,c,d,e], 3, 90) before 01:00:00Z."},
		{"4abcde", "5abcde 4abcde 3bcde", "configure([b,c,d,e], 3, 90) before 02:00:00Z."},
		{"4abcd", "4abcd 4bcde", "configure([b,c,d,e], 3, 90) before 01:00:00Z."},
		{"3abcd", "3abcd 4abcde 3bcde", "d,e], 3, 90) after the first round from 01:00:00Z and before 02:00:00Z."},
		{"3abcd", "3abcd 3bcde", "Split the change"},
		{"3abcd", "3abcd 3abcde", "Raise the quorum"},
		{"3abc", "3abc 2abc", "configure([a,b,c], 2, 90) before"},
	} {
		path := filepath.Join(t.TempDir(), "roster.txt")
		writeRoster(t, path, start, strings.Fields(test.network)...)
		file, err := roster.Open(path, 0, start)
		if err != nil {
			t.Fatal(err)
		}
		settings := contractSettings{Term: parseTerm(t, test.contract), maxAge: 90}
		check := settings.check(file.Current().Periods())
		advice := strings.ReplaceAll(check.Remedy, "2027-01-01T", "")
		for letter := range strings.SplitSeq("abcde", "") {
			advice = strings.ReplaceAll(advice, keysOf(t, letter)[0].Address().String(), letter)
		}
		if !strings.Contains(advice, test.want) || (check.State == health.OK) != (test.want == "") {
			t.Errorf("%+v: %s: %s", test, check.State, advice)
		}
	}
}

// stalled is a chain's node that answers what a starting relay asks, and has no blocks.
type stalled struct {
	Chain
	signers []signing.Address
}

func (stalled) ChainID(context.Context) (*big.Int, error) { return big.NewInt(1), nil }

func (stalled) HeaderByNumber(context.Context, *big.Int) (*types.Header, error) {
	return nil, errors.New("no blocks")
}

func (s stalled) CallContract(_ context.Context, call ethereum.CallMsg, _ *big.Int) ([]byte, error) {
	compiled, err := contracts.Read("GossipPrice")
	if err != nil {
		return nil, err
	}
	settings := compiled.ABI.Methods["settings"]
	if bytes.Equal(call.Data, settings.ID) {
		return settings.Outputs.Pack(addresses(s.signers), uint8(3), uint32(90))
	}
	return compiled.ABI.Methods["network"].Outputs.Pack("test")
}

func TestRunFollowsRoster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := New(Options{
			Relay:   config.Relay{SignersFile: filepath.Join(t.TempDir(), "roster.txt")},
			Chain:   stalled{signers: parseTerm(t, "3abcd").Members},
			Log:     slog.New(slog.DiscardHandler),
			Metrics: prometheus.NewRegistry(),
		})
		go r.Run(t.Context())
		expectAfter := func(d time.Duration, want string) {
			t.Helper()
			global.Wait(t.Context(), d)
			synctest.Wait()
			if !strings.Contains(fmt.Sprint(r.Checks()), want) {
				t.Errorf("want %q: %v", want, r.Checks())
			}
		}
		expectAfter(time.Second, "failing read roster")
		writeRoster(t, r.SignersFile, time.Now(), "3abcd")
		expectAfter(10*time.Second, "contract ok")
		writeRoster(t, r.SignersFile, time.Now(), "3abcd", "3bcde")
		expectAfter(10*time.Second, "contract warning from")
		expectAfter(time.Hour, "contract warning at present")
	})
}
