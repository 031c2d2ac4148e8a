// Package onchain runs the commands in docs/guides/contracts.md against a network created by `org new`, using
// anvil and cast from npm. The test requires the slow build tag.
package onchain
