//go:build slow && unix

package onchain_test

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// receiptSucceeded is in the output of 'cast send' only if the transaction succeeded.
const receiptSucceeded = "1 (success)"

// selector returns the selector of a function or an error.
func (s *shell) selector(signature string) string {
	s.t.Helper()
	return strings.TrimSpace(s.run("cast sig '" + signature + "'"))
}

// number runs a command, and returns the first number that it prints, without cast's rounded copy.
func (s *shell) number(script string) string {
	s.t.Helper()
	return s.find(`^\d+`, s.run(script))
}

// integer returns the first submatch of a pattern as an integer.
func (s *shell) integer(pattern, text string) int {
	s.t.Helper()
	n, err := strconv.Atoi(s.find(pattern, text))
	s.check(err)
	return n
}

// blockOf returns the block of a receipt, which must be that of a successful transaction.
func (s *shell) blockOf(receipt string) int {
	s.t.Helper()
	return s.integer(`(?ms)^blockNumber +(\d+).*^status +1 `, receipt)
}

func (s *shell) latestBlock() int {
	s.t.Helper()
	return s.integer(`\d+`, s.run("cast block-number"))
}

// atBlock makes a 'cast call' read the state at the end of a block.
func atBlock(call string, block int) string { return fmt.Sprint(call, " --block ", block) }

// bytecode returns the creation code in a compiler's JSON artifact.
func (s *shell) bytecode(file string) string {
	s.t.Helper()
	var artifact struct{ Bytecode string }
	s.check(json.Unmarshal([]byte(s.read(file)), &artifact))
	return artifact.Bytecode
}
