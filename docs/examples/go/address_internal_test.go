package main

import (
	"encoding/json"
	"errors"
	"math"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/client"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// spellings returns the addresses in each letter case that the examples accept.
func spellings(addresses []signing.Address) map[string][]string {
	all := map[string][]string{}
	for _, a := range addresses {
		digits := a.String()[2:]
		for _, prefix := range []string{"0x", "0X"} {
			all[prefix+" checksum"] = append(all[prefix+" checksum"], prefix+digits)
			all[prefix+" lower"] = append(all[prefix+" lower"], prefix+strings.ToLower(digits))
			all[prefix+" upper"] = append(all[prefix+" upper"], prefix+strings.ToUpper(digits))
		}
	}
	return all
}

const validAddress = "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed"

// malformed returns addresses with typos. Only the checksum reveals the last one.
func malformed() []string {
	cut := validAddress[:41]
	return []string{"0x", "0X12", cut, validAddress + "0", validAddress + ",", cut + "g", cut + "e"}
}

// verify checks a row of any age against the roster that the command's arguments describe.
func verify(row consensus.Row, quorum int, args ...string) error {
	roster, err := readRoster(args)
	if err != nil {
		return err
	}
	verifier, err := client.NewVerifier(client.Config{Network: "acme", Roster: roster, Quorum: quorum, MaxAge: math.MaxInt64})
	if err != nil {
		return err
	}
	data, _ := json.Marshal(row)
	_, err = verifier.Verify(data, "ETH-USD")
	return err
}

func TestVerifierAcceptsAddressesInAnyCase(t *testing.T) {
	t.Parallel()
	network := storetest.FixedNetwork(t, "acme", 3, 3)
	row := network.Certify(t, 60, 3000).Row("acme", "ETH-USD")
	for name, args := range spellings(network.Roster) {
		if err := verify(row, 3, args...); err != nil {
			t.Errorf("%s: got %v, want the row to verify", name, err)
		}
		if err := verify(row, 3, args[0], args[1], validAddress); !errors.Is(err, client.ErrQuorum) {
			t.Errorf("%s: got %v, want a non-member's signature not to count", name, err)
		}
	}
}

func TestVerifierRejectsMalformedAddress(t *testing.T) {
	t.Parallel()
	for _, wrong := range malformed() {
		for _, args := range [][]string{{wrong}, {validAddress, wrong}} {
			_, err := readRoster(args)
			if err == nil || !strings.Contains(err.Error(), `"`+wrong+`" is not an address`) {
				t.Errorf("readRoster(%q): got error %v, want one that names %q", args, err, wrong)
			}
		}
	}
}
