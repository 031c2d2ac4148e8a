// Package onchain has the test that follows the commands of docs/onchain.md, with anvil and cast from npm and
// a network of `org new`. It needs the build tag slow.
package onchain
