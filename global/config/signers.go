package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/input"
)

// maxSigners is the maximum number of addresses in GP_SIGNERS.
const maxSigners = 1024

// signers parses GP_SIGNERS, which is either a list of addresses or the path of a roster file.
func (p *parser) signers(v *variable) (members []signing.Address, path string) {
	if !roster.IsList(v.text) {
		return nil, p.parseUntrimmed(v, input.Path)
	}
	members = p.addresses(v)
	if len(members) > maxSigners {
		p.reject(v, fmt.Errorf("too many addresses (%d): want at most %d", len(members), maxSigners))
		return nil, ""
	}
	return members, ""
}

func (p *parser) addresses(v *variable) []signing.Address {
	parse := func(text string) ([]signing.Address, error) {
		addresses, err := roster.ParseList(text)
		if err != nil && v.mayContainSecret() { // the error would quote part of the secret
			return nil, errors.New("looks like a key or password: " + roster.WantAddress)
		}
		return addresses, err
	}
	return distinct(p, v, parseOne(p, v, parse))
}

// rejectBlank reports roster settings that contain only white space. That is what a template leaves of a missing
// value, and treating it as unset would let any peer sign.
func (p *parser) rejectBlank(variables ...*variable) {
	for _, v := range variables {
		if v.text == "" && v.untrimmed != "" {
			p.rejectItem(v, v.untrimmed, errors.New("contains only white space, as if its value is missing: "+
				"set a value or unset the variable"))
		}
	}
}

// checkListQuorum checks the quorum against a list of members.
func (p *parser) checkListQuorum(r *raw, c *Config) {
	members := len(c.Signers)
	if members > 0 && c.MinimumSignerCount > members {
		p.reject(&r.MinimumSignerCount, fmt.Errorf("want at most %d, the number of members in GP_SIGNERS", members))
	}
	isListInEffect := c.SignersFile == ""
	if err := roster.CheckDefaultQuorum(members); err != nil && isListInEffect && r.MinimumSignerCount.isDefault {
		p.problems = append(p.problems, fmt.Sprintf("GP_SIGNERS: %v: set GP_MINIMUMSIGNERCOUNT on every node. "+
			"If that changes the quorum of a running network, restart its nodes together, just after a round", err))
	}
}

// readRoster sets Roster and Signers from the roster file, if one is configured.
func (p *parser) readRoster(r *raw, c *Config) {
	if c.SignersFile == "" {
		return
	}
	v := &r.Signers
	wantFile := "file not found: want a roster file, or comma-separated addresses starting with 0x"
	if c.SignersFile == r.RosterFile.text {
		v = &r.RosterFile
		wantFile = "file not found: want a roster file"
	}
	now := time.Now()
	file, err := roster.Open(c.SignersFile, c.StatedQuorum(), now)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENAMETOOLONG):
		p.reject(v, errors.New(wantFile))
	case errors.Is(err, roster.ErrNoQuorum):
		p.problems = append(p.problems, fmt.Sprintf("%s: %v, or in GP_MINIMUMSIGNERCOUNT. If prices were signed with "+
			"a quorum of 3, keep them valid with two lines: quorum=3 and quorum=N from=TIME", v.name, err))
	case err != nil:
		p.problems = append(p.problems, fmt.Sprintf("%s: %v", v.name, err)) // err includes the path
	default:
		c.Roster = file.Current()
		p.rejectContradictions(r, c)
		c.Signers = slices.Clone(c.Roster.At(now).Members)
		r.MinimumSignerCount.text = strconv.Itoa(c.Roster.At(now).Quorum) // for display
	}
}

// rejectContradictions reports settings that the roster file would override against the operator's intent. The files
// that 'org new' generates set both GP_SIGNERS and GP_ROSTERFILE. If they differ, either may have been edited to remove
// a stolen key, so neither can win.
func (p *parser) rejectContradictions(r *raw, c *Config) {
	list := slices.SortedFunc(slices.Values(c.Signers), signing.Address.Compare)
	hasList := func(period roster.Period) bool { return slices.Equal(period.Members, list) }
	listDiffers := len(list) > 0 && !slices.ContainsFunc(c.Roster.Periods(), hasList)
	if listDiffers || areDifferentFiles(r.Signers.text, r.RosterFile.text) {
		p.problems = append(p.problems, fmt.Sprintf("GP_SIGNERS and GP_ROSTERFILE are different rosters: "+
			"put the right members in %[1]s, and set GP_SIGNERS=%[1]s", c.SignersFile))
	}
	if err := c.Roster.CheckOverride(c.StatedQuorum()); err != nil {
		p.reject(&r.MinimumSignerCount, fmt.Errorf("%w: remove the setting, or add the line quorum=%d from=TIME to "+
			"every copy of %s", err, c.MinimumSignerCount, c.SignersFile))
	}
}

// areDifferentFiles reports whether both paths exist and refer to different files. A missing file is not a
// conflict: after 'org change', GP_SIGNERS contains the path used on other machines, which does not exist in
// the containers.
func areDifferentFiles(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && !os.SameFile(infoA, infoB)
}
