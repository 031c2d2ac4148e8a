package config

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// This file reads GP_SIGNERS: a comma list of addresses, or the path of a roster.

const wantAddress = "an address: 0x and 40 hex digits with the right checksum"

// signersFile returns the path that GP_SIGNERS names. It is empty for a list.
func signersFile(value string) string {
	value = strings.TrimSpace(value)
	if strings.HasPrefix(strings.ToLower(value), "0x") {
		return ""
	}
	return value
}

// signers returns the addresses of a list, and none for a path.
func (p *parser) signers(value string) []signing.Address {
	if signersFile(value) != "" {
		return nil
	}
	signers := p.addresses("GP_SIGNERS", value)
	if len(signers) > maxSigners {
		p.fault("GP_SIGNERS", fmt.Sprintf("(%d addresses)", len(signers)), fmt.Sprintf("at most %d", maxSigners))
		return nil
	}
	once(p, "GP_SIGNERS", signers)
	return signers
}

// addresses parses a comma list. Its faults show no key that was pasted in place of an address.
func (p *parser) addresses(name, value string) []signing.Address {
	return items(p, name, roster.HideKeys(value), wantAddress, signing.ParseAddress)
}

// readRoster sets Roster and Signers from the file, if the settings name one.
func (p *parser) readRoster(r *raw, c *Config) {
	now := time.Now()
	preferEditedList(c, now)
	if c.SignersFile == "" {
		return
	}
	file, err := roster.Open(c.SignersFile, c.MinimumSignerCount, now)
	if err != nil && r.RosterFile != "" {
		p.faults = append(p.faults, "GP_ROSTERFILE: "+roster.HideKeys(err.Error()))
		return
	}
	if errors.Is(err, fs.ErrNotExist) {
		const want = "a file that exists, or a comma list of addresses that begin with 0x"
		p.fault("GP_SIGNERS", roster.HideKeys(c.SignersFile), want)
		return
	}
	if err != nil {
		p.faults = append(p.faults, "GP_SIGNERS: "+roster.HideKeys(err.Error()))
		return
	}
	c.Roster = file.Current()
	c.Signers = slices.Clone(c.Roster.At(now).Members)
}

// preferEditedList chooses between a list and a file: the folder of 'org new' has both. An edit of the
// list must count, as it does in the first release: it may take out a stolen key.
func preferEditedList(c *Config, now time.Time) {
	hasBoth := len(c.Signers) > 0 && c.SignersFile != ""
	if hasBoth && matchesNoPeriod(c.Signers, c.SignersFile, now) {
		c.IgnoredRosterFile = c.SignersFile
		c.SignersFile = ""
	}
}

// matchesNoPeriod reports whether a list differs from the members of each period of a valid file.
func matchesNoPeriod(list []signing.Address, path string, now time.Time) bool {
	const anyQuorum = 1 // that of a longer list may be too large for the file
	file, err := roster.Open(path, anyQuorum, now)
	if err != nil {
		return false
	}
	list = slices.SortedFunc(slices.Values(list), signing.Address.Compare)
	hasList := func(period roster.Period) bool { return slices.Equal(period.Members, list) }
	return !slices.ContainsFunc(file.Current().Periods(), hasList)
}
