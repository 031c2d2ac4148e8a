package main

import (
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/signing"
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

func TestVerifierAcceptsAddressesInAnyCase(t *testing.T) {
	t.Parallel()
	network := storetest.FixedNetwork(t, "acme", 3, 3)
	row := network.Certify(t, 60, 3000).Row("acme", "ETH-USD")
	for name, args := range spellings(network.Roster) {
		verifier, err := newVerifier(args, 3)
		if err == nil {
			err = verifier.Verify(&row)
		}
		if err != nil {
			t.Errorf("%s: got %v, want the row to verify", name, err)
		}
		verifier, err = newVerifier([]string{args[0], args[1], validAddress}, 3)
		if err != nil || verifier.Verify(&row) == nil {
			t.Errorf("%s: want a row with a non-member's signature to fail verification (setup error: %v)", name, err)
		}
	}
}

func TestVerifierRejectsMalformedAddress(t *testing.T) {
	t.Parallel()
	for _, wrong := range malformed() {
		for _, args := range [][]string{{wrong}, {validAddress, wrong}} {
			_, err := newVerifier(args, 1)
			if err == nil || !strings.Contains(err.Error(), `"`+wrong+`" is not an address`) {
				t.Errorf("newVerifier(%q): got error %v, want one that names %q", args, err, wrong)
			}
		}
	}
}
