package config

import (
	"os"

	"github.com/gossip-price/gossip-price/global/input"
)

// RelayRPC returns GP_RELAYRPC, or the content of its file. It is empty if neither is set. It is for commands
// that read no other setting. The error wraps ErrInvalid, and shows no part of the URL.
func RelayRPC() (string, error) {
	var r rawRelay
	nameVariables(&r)
	_ = r.RelayRPC.Decode(os.Getenv(r.RelayRPC.name)) // never fails
	var p parser
	p.readSecretFile(&r.RelayRPC)
	rpc := parseOne(&p, &r.RelayRPC, input.HTTPURL)
	return rpc, p.err()
}
