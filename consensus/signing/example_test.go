package signing_test

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/gossip-price/gossip-price/consensus/signing"
)

func ExampleParseAddress() {
	address, err := signing.ParseAddress("0x91c57f34a4f6c45127bdd511ff4bec9ee6dea0ce")
	fmt.Println(address, err)
	// Output: 0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE <nil>
}

// Create a node's key on the first run, and load it on later runs. The key's address goes into the roster.
func ExampleLoadOrCreateKey() {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "node.key")

	first, created, err := signing.LoadOrCreateKey(path)
	fmt.Println("created:", created, err)
	second, created, err := signing.LoadOrCreateKey(path)
	fmt.Println("created:", created, err)
	fmt.Println("same address:", first.Address() == second.Address())
	// Output:
	// created: true <nil>
	// created: false <nil>
	// same address: true
}
