package health

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"time"
)

// storeRules check the way of a signed price through the journal into the price store.
func storeRules() []Rule {
	return []Rule{{
		Name:     "journal",
		Worst:    Failing,
		evaluate: checkJournal,
		Meaning:  "This node can't save signed prices, so it co-signs nothing.",
		Remedy: "Check that the disk of GP_DATADIR has space, and that the node may write there. " +
			"If the disk hangs, check its device or mount (dmesg).",
	}, {
		Name:     "outbox",
		Worst:    Failing,
		evaluate: checkOutbox,
		Meaning:  "This node can't read which prices wait to be stored. None is lost.",
		Remedy:   "Check the disk of GP_DATADIR. If the disk hangs, check its device or mount (dmesg).",
	}, {
		Name:     "store",
		Worst:    Failing,
		evaluate: checkStore,
		Meaning:  "Signed prices wait on this node's disk until the database takes them. None is lost.",
		Remedy: "Check that the database of GP_DATABASEURL runs and lets this node in. " +
			"'gossip-price migrate' makes tables and rights. " +
			"If it refuses prices, add the missing partition, or correct the trigger or constraint.",
	}, {
		Name:     "rows",
		Worst:    Warning,
		evaluate: checkRows,
		Meaning:  "The price store has rows that no quorum signed, or that this node can't read. They never count.",
		Remedy: "Find out who may write to the database, then delete the false rows: each can keep the " +
			"right one out.",
	}, {
		Name:     "backlog",
		Worst:    Failing,
		evaluate: checkBacklog,
		Meaning:  "Signed prices reach the price store late, or not at all. None is lost.",
		Remedy:   "Check whether the database is slow or refuses rows, and whether all nodes use the same one.",
	}}
}

func checkJournal(s *Snapshot) verdict {
	if s.Journal != nil {
		return failing("the journal can't be written: %s", s.Journal)
	}
	return ok("no error")
}

func checkOutbox(s *Snapshot) verdict {
	if s.Outbox != nil {
		return failing("the journal can't be read: %s", s.Outbox)
	}
	return ok("no error")
}

func checkStore(s *Snapshot) verdict {
	switch {
	case errors.As(s.Store, new(net.Error)):
		return failing("the database does not answer: %s", s.Store)
	case s.Store != nil:
		return failing("the database takes no prices: %s", s.Store)
	case s.Backlog.Refused > 0:
		return warning("the database refuses some prices (%d), which are tried again each hour: %s",
			s.Backlog.Refused, s.Backlog.Reason)
	}
	return ok("no error")
}

func checkRows(s *Snapshot) verdict {
	unreadable := "rows that this node can't read: " + Named(s.Unreadable, ", ")
	switch {
	case len(s.FalseRows) > 0 && len(s.Unreadable) > 0:
		return warning("the price store has false rows: %s; it also has %s, which may be true",
			strings.Join(s.FalseRows, ", "), unreadable)
	case len(s.FalseRows) > 0:
		return warning("the price store has false rows: %s", strings.Join(s.FalseRows, ", "))
	case len(s.Unreadable) > 0:
		v := warning("the price store has %s", unreadable)
		v.remedy = "They may be true. Compare them with other rows in SQL, and correct the value or the type of " +
			"its column. A price with one of these ids waits until then."
		return v
	}
	return ok("no false row was found")
}

// checkBacklog warns of prices that are late. It fails only if nothing at all is stored: a single price that
// can't be stored must not make the node unready.
func checkBacklog(s *Snapshot) verdict {
	normal := normalDelay(s)
	overdue := s.Now.Sub(s.Backlog.Due).Round(time.Second)
	// The time in which the node was off, or in its hour of grace, does not count.
	waited := min(overdue, time.Since(s.run.began), time.Since(s.run.lastSidelined))
	found := fmt.Sprintf("signed prices that wait to be stored: %d", s.Backlog.Waiting)
	if s.Backlog.Due.IsZero() || waited <= normal {
		return ok("%s", found)
	}
	found += fmt.Sprintf("; the oldest is due for %s, up to %s is normal", overdue, normal)
	idle := s.Now.Sub(s.Backlog.Stored).Round(time.Second)
	stalled := !s.Backlog.Stored.IsZero() && idle > 2*normal+s.Policy.LongestPause()
	if stalled && waited > 2*normal {
		return failing("%s; nothing was stored for %s", found, idle)
	}
	return warning("%s", found)
}

// minDelay is normal with any GP_FLUSHINTERVAL, because heartbeats must first say what others have stored.
const minDelay = 30 * time.Second

// normalDelay returns how long a due price may wait: one flush window for each member, and two more.
func normalDelay(s *Snapshot) time.Duration {
	turns := 1 // in an open network every node writes in each window
	if !s.Policy.Open() {
		turns = len(s.term().Members)
	}
	return max(time.Duration(turns+2)*s.Flush, minDelay)
}
