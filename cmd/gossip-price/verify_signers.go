package main

import (
	"errors"
	"os"
	"strings"

	"github.com/gossip-price/gossip-price/consensus/roster"
)

// readSigners reads a comma list or a file. roster.Open would be too strict: a reader may use a pipe, or the
// roster of a network that has ended.
func readSigners(listOrPath string, quorum int) (*roster.Roster, error) {
	if roster.IsList(listOrPath) { // each item is a line, so it may have its own dates
		return roster.Parse(strings.NewReader(strings.ReplaceAll(listOrPath, ",", "\n")), quorum)
	}
	file, err := os.Open(listOrPath)
	if err != nil {
		return nil, errors.New(roster.HideKeys(err.Error())) // a key without 0x looks like a path
	}
	defer func() { _ = file.Close() }()
	return roster.Parse(file, quorum)
}
