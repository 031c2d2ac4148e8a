package relay

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/test/skip"
)

// writeRoster writes a roster of consecutive terms of equal length, beginning at start.
func writeRoster(t *testing.T, path string, start time.Time, length time.Duration, terms ...string) {
	t.Helper()
	date := func(name string, index int) string {
		if index == 0 || index == len(terms) {
			return ""
		}
		return name + "=" + start.Add(time.Duration(index)*length).UTC().Format(time.RFC3339)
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

// withRoster gives a relay a roster with consecutive terms of the given length, and makes every price due.
func (w *world) withRoster(length time.Duration, terms ...string) func(*Options) {
	return func(o *Options) {
		o.Threshold = 0
		o.SignersFile = filepath.Join(o.DataDir, "roster.txt")
		writeRoster(w.t, o.SignersFile, time.Now(), length, terms...)
	}
}

// A term's last price is pushed after the term has ended, with the signature of the member that left.
func TestLastPriceOfEndedTermIsPushed(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		date := time.Now().Add(5 * time.Second)
		w.govern("schedule", "3bcde", uint64(date.Unix()))
		w.wait(settle)
		r := w.start()
		r.give(w.rowAt(date.Add(-time.Second), "3000", "abce"))
		w.wait(settle)
		w.expect("after the date", "3000.00", 1)
		if err := r.receive(w.t.Context(), "node", w.rowAt(date, "4000", "abc")); !errors.Is(err, global.ErrQuorum) {
			w.t.Errorf("later round signed by the former members: error = %v, want ErrQuorum", err)
		}
	})
}

// Anyone can add a signature to a price, and the owner may call configure while the price is queued.
func TestSignaturesAreChosenAtSendTime(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.start()
		r.give(w.rowAt(time.Now(), "3000", "abcei"))
		w.configure("3bcde")
		w.wait(settle)
		w.expect("with other signers", "3000.00", 1)
	})
}

func TestRevokeDropsCachedForgedPrices(t *testing.T) {
	skip.UnlessSlow(t)
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady()
		w.deliver("1", r)
		r.give(w.rowAt(time.Now().Add(24*time.Hour), "2", "abc"))
		w.govern("revoke", "2de", uint32(testMaxAge))
		w.wait(settle)
		w.expect("after revoke", "none", 2)
		r.expectNotReady("after revoke", "ETH-USD has no on-chain price")
		expectContains(w.t, r.log.String(), "dropped prices after signer change")
		r.give(w.rowAt(time.Now(), "3000", "de"))
		w.wait(settle)
		w.expect("the first honest price", "3000.00", 3)
		r.stayReady(2 * usualDeliveryTime)
	})
}

// The honest price may arrive before the relay has seen the revoke call.
func TestHonestPriceRightAfterRevokeIsPushed(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady()
		r.give(w.rowAt(time.Now().Add(24*time.Hour), "2", "abc"))
		w.govern("revoke", "2de", uint32(testMaxAge))
		r.give(w.rowAt(time.Now(), "3001", "de"))
		w.wait(settle)
		w.expect("the first honest price", "3001.00", 2)
	})
}

func TestRelayReportsUnsuitableContractSigners(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady()
		w.configure("4abcd")
		w.skip(idleInterval)
		if err := r.receive(w.t.Context(), "node", w.row("3000")); !errors.Is(err, global.ErrQuorum) {
			w.t.Errorf("with a higher quorum: error = %v, want ErrQuorum", err)
		}
		w.configure("3abcg") // g is the first payer
		w.skip(idleInterval)
		r.expectNotReady("with the relay's own key", "relay.key", "contract's signers")
		public := []common.Address{common.HexToAddress("0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266")}
		_, err := w.contract.Transact(w.owner, "configure", public, uint8(1), uint32(testMaxAge))
		w.check(err)
		w.wait(2 * time.Second)
		w.skip(idleInterval)
		expectContains(w.t, r.log.String(), "publicly known development keys")
		w.configure("3abcd")
		w.skip(idleInterval)
		w.deliver("3100", r)
		w.expect("with the old signers", "3100.00", 2)
	})
}

func TestRelayRejectsKeyRemovedFromRoster(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady(w.withRoster(time.Hour, "3abcd", "3bcde"))
		if r.log.count("contract does not match roster") != 1 {
			w.t.Errorf("want one warning that the contract does not match the roster:\n%s", r.log)
		}
		w.skip(time.Hour)
		for signers, want := range map[string]string{"abc": "the roster in", "abce": "the contract's signers"} {
			err := r.receive(w.t.Context(), "node", w.rowAt(time.Now(), "9000", signers))
			if !errors.Is(err, global.ErrQuorum) || !strings.Contains(err.Error(), want) {
				w.t.Errorf("signed by %s: error = %v, want ErrQuorum mentioning %q", signers, err, want)
			}
		}
		w.wait(settle)
		w.expect("after its until=", "3000.00", 1)
	})
}

func TestNewRosterDropsForgedPrice(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.start(w.withRoster(time.Hour, "3abcd"))
		r.give(w.rowAt(time.Now().Add(20*time.Second), "9000", "abc"))
		writeRoster(w.t, r.SignersFile, time.Time{}, time.Hour, "3bcd")
		w.wait(30 * time.Second)
		w.expect("the forged price", "none", 0)
		r.give(w.rowAt(time.Now().Add(-20*time.Second), "3000", "bcd"))
		w.wait(settle)
		w.expect("an older, honest price", "3000.00", 1)
	})
}

// The relay sees no price both before its push and after the revocation, which doesn't make the provider's state old.
func TestFirstPriceIsPushedAgainIfItIsRevokedBetweenTwoPolls(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.start()
		r.give(w.row("3000"))
		w.wait(busyInterval + time.Second/2)
		w.govern("revoke", "3abcd", uint32(testMaxAge))
		w.wait(settle)
		w.expect("after the revocation", "3000.00", 2)
	})
}
