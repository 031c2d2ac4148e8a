package contracts_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/test/forge"
)

const (
	year = 366 * 24 * time.Hour

	// unauthorized is the result of a call that the sender may not make.
	unauthorized = "OwnableUnauthorizedAccount"
)

func unix(t time.Time) uint64 { return uint64(t.Unix()) }

// term formats a term as the contract's terms function returns it.
func term(from uint64, quorum int, keys []signing.Key) string {
	return fmt.Sprintf("{%d %d %v}", from, quorum, addressesOf(keys))
}

func (c *contract) schedule(keys []signing.Key, quorum int, from time.Time) {
	c.t.Helper()
	c.expect(done, "schedule", addressesOf(keys), uint8(quorum), unix(from))
}

func (c *contract) expectTerms(terms ...string) {
	c.t.Helper()
	c.expect(fmt.Sprint([]any{terms}), "terms")
}

func TestContractRejectsInvalidRosters(t *testing.T) {
	t.Parallel()
	keys := forge.Keys(t, 46)
	c := newChain(t).gossipPrice(keys[:4], 3)
	all := addressesOf(keys)
	for what, bad := range map[string]struct {
		signers []common.Address
		quorum  uint8
	}{
		"no signers":                         {nil, 0},
		"zero address":                       {append([]common.Address{{}}, all[:3]...), 3},
		"wrong order":                        {[]common.Address{all[0], all[2], all[1]}, 3},
		"duplicate signer":                   {[]common.Address{all[0], all[1], all[1]}, 2},
		"half":                               {all[:4], 2},
		"just below two thirds":              {all[:5], 3},
		"quorum above the signer count":      {all[:4], 5},
		"quorum above the certificate limit": {all, 32},
	} {
		_, err := c.deploy("GossipPrice", network, bad.signers, bad.quorum, maxAgeArgument, c.sender)
		if !errors.Is(err, revertError("BadSettings")) {
			t.Errorf("deploy with %s: error = %v, want BadSettings", what, err)
		}
		c.expect("BadSettings", "configure", bad.signers, bad.quorum, maxAgeArgument)
		c.expect("BadSettings", "revoke", bad.signers, bad.quorum, maxAgeArgument)
		c.expect("BadSettings", "schedule", bad.signers, bad.quorum, unix(c.now))
	}
	c.expect(done, "configure", all[:3], uint8(2), maxAgeArgument)
	c.expect(done, "configure", all, uint8(31), maxAgeArgument)
	for hours := range 7 { // even the largest terms fit within the code size limit
		c.schedule(keys, 31, c.now.Add(time.Duration(1+hours)*time.Hour))
	}
	c.expect("BadSettings", "schedule", all, uint8(31), unix(c.now.Add(8*time.Hour)))
}

func TestContractBoundsMaxAgeAndScheduleDate(t *testing.T) {
	t.Parallel()
	keys := forge.Keys(t, 4)
	c := newChain(t).gossipPrice(keys, 3)
	for seconds, want := range map[uint32]string{
		0: "BadSettings", 1: done, 25 * 3600: done, 25*3600 + 1: "BadSettings", 660_000: "BadSettings",
	} {
		c.expect(want, "configure", addressesOf(keys), uint8(3), seconds)
	}
	for from, want := range map[uint64]string{
		0:                          "BadSettings",
		unix(c.now.Add(-year)) - 1: "BadSettings",
		unix(c.now.Add(-year)):     done,
		unix(c.now.Add(year)):      done,
		unix(c.now.Add(year)) + 1:  "BadSettings",
		uint64(c.now.UnixMilli()):  "BadSettings",
	} {
		c.expect(want, "schedule", addressesOf(keys), uint8(3), from)
	}
}

func TestContractRestrictsSettingsToOwner(t *testing.T) {
	t.Parallel()
	keys := forge.Keys(t, 4)
	c := newChain(t).gossipPrice(keys, 3)
	all := addressesOf(keys)
	c.expect("["+network+"]", "network")

	// A new owner has to accept the transfer, so a mistyped address can't lock everyone out.
	c.expect(done, "transferOwnership", all[0])
	c.expect(fmt.Sprint([]any{c.sender}), "owner")

	c.expect("OwnableInvalidOwner", "renounceOwnership")

	c.sender = all[0]
	c.expect(unauthorized, "configure", all, uint8(4), maxAgeArgument)
	c.expect(unauthorized, "revoke", all, uint8(4), maxAgeArgument)
	c.expect(unauthorized, "schedule", all, uint8(4), unix(c.now))
}

func TestContractConfigureReplacesAllTerms(t *testing.T) {
	t.Parallel()
	keys := forge.Keys(t, 6)
	c := newChain(t).gossipPrice(keys[:4], 3)
	first := c.now
	c.wait(blockTime)
	c.expect(done, "update", eth(t, 3000, first, keys[:3]...))
	c.schedule(keys[:5], 4, c.now.Add(time.Hour))

	settings := []any{addressesOf(keys), uint8(4), uint32(60)}
	c.expect(done, "configure", settings...)
	c.expectEvents(fmt.Sprint("Configured ", settings))
	c.expect(fmt.Sprint(settings), "settings")
	c.expectTerms(term(0, 4, keys))

	second := c.now
	c.wait(blockTime)
	c.expect(latest(3000, first), "latest", "ETH-USD")
	c.expect("TooFewSignatures", "update", eth(t, 3100, second, keys[:3]...))
	c.expect(done, "update", eth(t, 3100, second, keys[2:]...))
}

// All members are replaced at once. The old members' last price arrives after the date, and is still accepted.
func TestContractSwitchesSignersOnSchedule(t *testing.T) {
	t.Parallel()
	keys := forge.Keys(t, 9)
	leaving, joining := keys[:4], keys[4:]
	c := newChain(t).gossipPrice(leaving, 3)
	date := c.now.Add(time.Hour)
	before := date.Add(-time.Second)
	c.schedule(joining, 4, date)
	c.expectEvents(fmt.Sprint("Scheduled ", []any{addressesOf(joining), 4, unix(date)}))

	c.now = before
	c.expect(fmt.Sprint([]any{addressesOf(leaving), 3, maxAgeArgument}), "settings")
	c.now = date
	c.expect(fmt.Sprint([]any{addressesOf(joining), 4, maxAgeArgument}), "settings")

	c.wait(blockTime)
	c.expect("NotASigner", "update", eth(t, 1, before, joining...))
	c.expect(done, "update", eth(t, 3000, before, leaving[1:]...))
	c.expect("NotASigner", "update", eth(t, 1, date, leaving...))
	c.expect("TooFewSignatures", "update", eth(t, 1, date, joining[2:]...))
	c.expect(done, "update", eth(t, 3100, date, joining[1:]...))
}

// Former members may be careless with their keys, so those keys must not be able to sign an old round with a fresh
// observation time.
func TestContractExpiresFormerMembers(t *testing.T) {
	t.Parallel()
	keys := forge.Keys(t, 8)
	c := newChain(t).gossipPrice(keys[:4], 3)
	date := c.now.Add(time.Hour)
	c.schedule(keys[4:], 3, date)
	c.now = date.Add(maxAge - time.Second)
	fresh := certify(t, network, date.Add(-time.Second), c.now.Add(-time.Second), prices, keys[:4]...)
	if _, err := c.call("read", "ETH-USD", report(t, fresh, "ETH-USD")); err != nil {
		t.Errorf("read within maxAge of the change: error = %v, want none", err)
	}
	c.wait(time.Second)
	c.expect("TooOld", "read", "ETH-USD", report(t, fresh, "ETH-USD"))
	c.expect("TooOld", "update", report(t, fresh, "ETH-USD"))
}

func TestContractScheduleDropsLaterAndExpiredTerms(t *testing.T) {
	t.Parallel()
	keys := forge.Keys(t, 5)
	a, b, c, d, e := keys[:1], keys[1:2], keys[2:3], keys[3:4], keys[4:]
	contract := newChain(t).gossipPrice(a, 1)
	one := contract.now.Add(time.Hour)
	two := one.Add(time.Hour)
	three := two.Add(time.Hour)

	contract.schedule(b, 1, one)
	contract.schedule(c, 1, two)
	contract.schedule(d, 1, three)
	contract.expectTerms(term(0, 1, a), term(unix(one), 1, b), term(unix(two), 1, c), term(unix(three), 1, d))
	contract.schedule(e, 1, two)
	contract.expectTerms(term(0, 1, a), term(unix(one), 1, b), term(unix(two), 1, e))

	contract.now = two.Add(maxAge - time.Second) // b's prices may still arrive
	contract.schedule(d, 1, three)
	contract.expectTerms(term(0, 1, b), term(unix(two), 1, e), term(unix(three), 1, d))

	contract.now = three.Add(time.Hour) // sent late
	contract.schedule(c, 1, one)
	contract.expectTerms(term(0, 1, b), term(unix(one), 1, c))
	contract.schedule(a, 1, contract.now)
	contract.expectTerms(term(0, 1, c), term(unix(contract.now), 1, a))
}
