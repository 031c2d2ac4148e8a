package consensus_test

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
)

const exampleRoster = `quorum=3
0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE
0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007
0xB1f061E9F239251CF65E20413d78620d66dB53c5
0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D
`

// exampleRow has the signed fields of a row, as a node's API returns them.
const exampleRow = `{
	"id": "0x2805d5163c7dca2dc9aed7b15a9bd37b77b49a192ac6ee13569a59667028b363",
	"network": "cluster",
	"pair": "ETH-USD",
	"price": "3337.4",
	"round_time": "2027-01-02T19:54:10.000Z",
	"observed_time": "2027-01-02T19:54:10.007Z",
	"first_signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007",
	"sign_data": [
		{
			"signer": "0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE",
			"signature": "0x43b188010b3215c8f0610c542c3fb781f4e8917f5714bd1953d9d4578eacb81f71a3c235117bd8307c9cc64805b1169130170654649ff50bce6668bbd362ad111c"
		},
		{
			"signer": "0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007",
			"signature": "0x1639ed876548e001a0061822fc949ba758fd1af3d1df360ed07d65fa3367712e607d0cf37e090d6bfcaabd41e80827b1c2c27ffb489dc7db2b25d25a5804ffbf1b"
		},
		{
			"signer": "0xB1f061E9F239251CF65E20413d78620d66dB53c5",
			"signature": "0xa1d424d36077d5c40d0188bec2f43a68a529d326c55e9a538a6662bc1fe3ec3319197f2e58af92b74bf83fca998b017384951d4f024a2bb1417b526d1ef556e41b"
		}
	],
	"proof": [
		"0x2ede80818af92d2a57a9f87f521c95f6d0a864e585528f64d2ed3448ceaf25e3"
	]
}`

// verify returns the row in data, if a quorum of the network's members signed it.
func verify(data []byte, network string, members roster.Source) (consensus.Row, error) {
	var row consensus.Row
	if err := json.Unmarshal(data, &row); err != nil {
		return consensus.Row{}, err
	}
	if err := (&consensus.Policy{Dated: members}).Verifier().Verify(&row); err != nil {
		return consensus.Row{}, err
	}
	if row.Network != network {
		return consensus.Row{}, fmt.Errorf("the price is for the network %q, not %q", row.Network, network)
	}
	return row, nil
}

// Verify a row offline. It fails once its price has been changed.
func Example() {
	members, err := roster.Parse(strings.NewReader(exampleRoster), 3)
	if err != nil {
		fmt.Println(err)
		return
	}
	row, err := verify([]byte(exampleRow), "cluster", members)
	fmt.Println(row.Pair, row.Price, row.Round().Start(), err)

	forged := strings.Replace(exampleRow, "3337.4", "3999", 1)
	_, err = verify([]byte(forged), "cluster", members)
	fmt.Println("rejected:", err != nil)
	// Output:
	// ETH-USD 3337.4 2027-01-02 19:54:10 +0000 UTC <nil>
	// rejected: true
}
