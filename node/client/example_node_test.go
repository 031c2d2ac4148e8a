package client_test

import (
	"encoding/json"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"time"

	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/signer/core/apitypes"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/client"
)

// startNode serves one signed price for each of two pairs. The examples don't start a real node, because every
// program that imports this package would then download a node's modules. live_slow_test.go tests against real ones.
func startNode() (url, rosterPath string, stop func()) {
	key := must(signing.GenerateKey())
	dir := must(os.MkdirTemp("", "example"))
	rosterPath = filepath.Join(dir, "roster.txt")
	if err := os.WriteFile(rosterPath, fmt.Appendf(nil, "quorum=1\n%s\n", key.Address()), 0o600); err != nil {
		panic(err)
	}
	rows := map[string][]byte{"ETH-USD": signRow(key, "ETH-USD", "3280.25"), "BTC-USD": signRow(key, "BTC-USD", "97000.5")}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch row := rows[r.FormValue("pair")]; r.URL.Path {
		case "/v1/prices/latest":
			fmt.Fprintf(w, `{"proof":%s,"final":true}`, row)
		case "/v1/prices":
			fmt.Fprintf(w, `{"prices":[%s],"next":null}`, row)
		default:
			fmt.Fprint(w, "id: 1\n\n")
		}
	}))
	return server.URL, rosterPath, func() {
		server.Close()
		_ = os.RemoveAll(dir)
	}
}

// connect starts a node, and returns a client for it.
func connect() (c *client.Client, config client.Config, stop func()) {
	url, rosterPath, stop := startNode()
	config = client.Config{Network: "devnet", Roster: must(os.ReadFile(rosterPath)), MaxAge: time.Minute}
	return must(client.New(url, config)), config, stop
}

// signRow returns a row of the previous second, which is the only one in its certificate.
func signRow(key signing.Key, pair, decimal string) []byte {
	round := consensus.Time{Time: time.Now().Add(-time.Second).Truncate(time.Second)}
	row := consensus.Row{
		Network: "devnet", Pair: price.Pair(pair), Price: must(price.Parse(decimal)), RoundTime: round, ObservedTime: round,
		FirstSigner: key.Address(), Proof: []signing.Digest{},
	}
	row.Lowest, row.Highest = row.Price, row.Price
	word := row.Price.Word()
	id, _, err := apitypes.TypedDataAndHash(apitypes.TypedData{
		Types: apitypes.Types{
			"EIP712Domain": {{Name: "name", Type: "string"}, {Name: "version", Type: "string"}, {Name: "salt", Type: "bytes32"}},
			"Price": {
				{Name: "pair", Type: "string"},
				{Name: "price", Type: "uint256"},
				{Name: "round", Type: "uint64"},
				{Name: "observedAt", Type: "uint64"},
				{Name: "proposer", Type: "address"},
			},
		},
		PrimaryType: "Price",
		Domain: apitypes.TypedDataDomain{
			Name: global.Name, Version: global.Version, Salt: crypto.Keccak256Hash([]byte(row.Network)).Hex(),
		},
		Message: apitypes.TypedDataMessage{
			"pair": pair, "price": new(big.Int).SetBytes(word[:]), "round": big.NewInt(round.Unix()),
			"observedAt": big.NewInt(round.UnixMilli()), "proposer": key.Address().String(),
		},
	})
	row.ID = signing.Digest(must(id, err))
	signature := must(key.Sign(consensus.PricesDigest(signing.NewDomain(row.Network), row.ID)))
	row.SignData = []consensus.Attestation{{Signer: key.Address(), Signature: signature}}
	return must(json.Marshal(row))
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
