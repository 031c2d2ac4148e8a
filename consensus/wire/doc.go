// Package wire defines the protocol's messages, which are generated from wire.proto. It may use only the Protocol
// Buffers runtime.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
package wire
