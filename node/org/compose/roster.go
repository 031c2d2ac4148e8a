package compose

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/org"
)

// notice is how long before a change the roster is written. Running nodes reload it within 10 s.
const notice = 15 * time.Second

// updateRoster creates the roster, or schedules a change if it ends with other members or another quorum.
func (v Volumes) updateRoster(log io.Writer, members []org.Member, quorum int, now time.Time) error {
	text, err := os.ReadFile(v.roster())
	if errors.Is(err, fs.ErrNotExist) {
		first, err := org.NewRoster("", quorum, members)
		if err != nil {
			return fmt.Errorf("check GP_MINIMUMSIGNERCOUNT and the nodes' keys: %w", err)
		}
		return v.writeRoster(log, first, time.Time{})
	} else if err != nil {
		return err
	}
	r, err := org.ParseRoster(string(text), quorum)
	if err != nil {
		return fmt.Errorf("read %s: %w", v.roster(), err)
	}
	last := r.LastPeriod()
	joining := slices.DeleteFunc(slices.Clone(members), func(m org.Member) bool { return last.Has(m.Address) })
	leaving := slices.DeleteFunc(slices.Clone(last.Members), func(a signing.Address) bool { return hasKey(members, a) })
	if len(joining)+len(leaving) == 0 && last.Quorum == quorum {
		return nil
	}
	for _, former := range leaving { // its name passes to its successor
		if r, err = r.WithoutName(former); err != nil {
			return err
		}
	}
	at := slices.MaxFunc([]time.Time{now.Add(notice), last.From.Add(time.Second)}, time.Time.Compare).Truncate(time.Second)
	if r, err = r.WithChange(joining, leaving, quorum, at); err != nil {
		return err
	}
	return v.writeRoster(log, r, at)
}

func hasKey(members []org.Member, address signing.Address) bool {
	return slices.ContainsFunc(members, func(m org.Member) bool { return m.Address == address })
}

// writeRoster writes a roster, if nodes can use it from the given time on.
func (v Volumes) writeRoster(log io.Writer, r org.RosterText, from time.Time) error {
	if err := r.Check(from); err != nil {
		return fmt.Errorf("check GP_MINIMUMSIGNERCOUNT and the nodes' keys: %w", err)
	}
	if err := write(v.roster(), r.Text); err != nil {
		return err
	}
	fmt.Fprintf(log, "wrote %s:\n%s", v.roster(), r.Text)
	return nil
}
