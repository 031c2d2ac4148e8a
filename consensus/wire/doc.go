// Package wire defines the protocol's messages, which are generated from wire.proto.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
package wire
