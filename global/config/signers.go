package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/input"
)

// maxSigners bounds a list of members.
const maxSigners = 1024

// signers returns either the addresses of a list or a path.
func (p *parser) signers(v *variable) (members []signing.Address, path string) {
	if !roster.IsList(v.text) {
		return nil, p.parseUntrimmed(v, input.Path)
	}
	members = p.addresses(v)
	if len(members) > maxSigners {
		p.refuse(v, fmt.Errorf("it has %d addresses: want at most %d", len(members), maxSigners))
		return nil, ""
	}
	return members, ""
}

func (p *parser) addresses(v *variable) []signing.Address {
	parse := func(text string) ([]signing.Address, error) {
		addresses, err := roster.ParseList(text)
		if err != nil && v.mayHoldSecret() { // the error quotes a word of it
			return nil, errors.New("it may hold a key or a password: " + roster.WantAddress)
		}
		return addresses, err
	}
	return distinct(p, v, parseOne(p, v, parse))
}

// readRoster sets Roster and Signers from the file, if the settings name one.
func (p *parser) readRoster(r *raw, c *Config) {
	now := time.Now()
	p.chooseRoster(r, c, now)
	if c.SignersFile == "" {
		return
	}
	v := &r.Signers
	wantFile := "want a file that exists, or a comma list of addresses that begin with 0x"
	if c.SignersFile == r.RosterFile.text {
		v = &r.RosterFile
		wantFile = "want a file that exists"
	}
	file, err := roster.Open(c.SignersFile, c.MinimumSignerCount, now)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENAMETOOLONG):
		p.refuse(v, errors.New(wantFile))
	case err != nil:
		p.faults = append(p.faults, fmt.Sprintf("%s: %v", v.name, err)) // the error has the path
	default:
		c.Roster = file.Current()
		c.Signers = slices.Clone(c.Roster.At(now).Members)
	}
}

// chooseRoster decides between GP_SIGNERS and GP_ROSTERFILE, and warns if they conflict. The directory of
// 'org new' sets both. GP_ROSTERFILE wins, except against an edited list: the edit may remove a stolen key.
func (p *parser) chooseRoster(r *raw, c *Config, now time.Time) {
	signers, rosterFile := r.Signers.text, r.RosterFile.text
	switch {
	case signers == "" || rosterFile == "":
	case len(c.Signers) > 0 && matchesNoPeriod(c.Signers, rosterFile, now):
		c.IgnoredRosterFile = rosterFile
		c.SignersFile = ""
		p.warnf("GP_SIGNERS lists other members than GP_ROSTERFILE: the list counts. "+
			"To follow the file, set GP_SIGNERS to its path, %s", rosterFile)
	case !roster.IsList(signers) && areDifferentFiles(signers, rosterFile):
		p.warnf("GP_SIGNERS and GP_ROSTERFILE name different files: %s is in force, and %s is ignored. "+
			"Set both to the same file, or unset one of them", rosterFile, signers)
	}
}

// areDifferentFiles reports whether two paths both exist and lead to different files. A missing file is no
// conflict: after 'org change', GP_SIGNERS has the path for other machines, which the containers don't have.
func areDifferentFiles(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && !os.SameFile(infoA, infoB)
}

// matchesNoPeriod reports whether a list differs from the members of each period of a valid file.
func matchesNoPeriod(list []signing.Address, path string, now time.Time) bool {
	const anyQuorum = 1 // the list's quorum may exceed the file's members
	file, err := roster.Open(path, anyQuorum, now)
	if err != nil {
		return false
	}
	list = slices.SortedFunc(slices.Values(list), signing.Address.Compare)
	hasList := func(period roster.Period) bool { return slices.Equal(period.Members, list) }
	return !slices.ContainsFunc(file.Current().Periods(), hasList)
}
