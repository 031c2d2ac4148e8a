// Package onchain runs the commands in the guides against real nodes and a local chain, using Foundry from npm.
// The tests require the slow build tag.
package onchain
