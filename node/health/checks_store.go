package health

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

// storeRules check a signed price's path through the journal to the database.
func storeRules() []Rule {
	return []Rule{{
		Name:     JournalCheck,
		Worst:    Failing,
		evaluate: checkJournal,
		Meaning:  "This node doesn't co-sign prices while it can't write to its journal.",
		Remedy:   "Check that GP_DATADIR is writable and has free space. If the disk hangs, look for device or mount errors in dmesg.",
	}, {
		Name:     outboxCheck,
		Worst:    Failing,
		evaluate: checkOutbox,
		Meaning:  "This node can't store its pending prices. They remain in the journal.",
		Remedy:   "Check the GP_DATADIR volume. If the disk hangs, look for device or mount errors in dmesg.",
	}, {
		Name:     StoreCheck,
		Worst:    Failing,
		evaluate: checkStore,
		Meaning:  "No price is lost: signed prices stay in the journal until the database accepts them.",
		Remedy: "Check GP_DATABASEURL and, with Postgres, the database server's log. " +
			"If rows are rejected, fix the constraint, trigger or missing partition.",
	}, {
		Name:     "rows",
		Worst:    Warning,
		evaluate: checkRows,
		Meaning:  "The database contains invalid or unreadable rows, which nodes ignore.",
		Remedy:   "Find out who wrote them. Delete invalid rows, but keep unreadable ones: they may be valid.",
	}, {
		Name:     backlogCheck,
		Worst:    Failing,
		evaluate: checkBacklog,
		Meaning:  "Signed prices are reaching the database late. They stay in the journal until then.",
		Remedy:   "Check the database's load and locks, and your own unique indexes and triggers on prices.",
	}, {
		Name:     "history",
		Worst:    Warning,
		evaluate: checkHistory,
		Meaning:  "The database is missing signed prices that are too old for this node to fetch from its peers.",
		Remedy:   "Copy them from another member with 'gossip-price mirror'.",
	}}
}

// fullDisk is the free space, in bytes, below which a journal error is attributed to a full disk.
const fullDisk = 1 << 20

func checkJournal(r *Report) result {
	if r.Journal != nil {
		return blameFullDisk(r, failing("can't write to the journal: %s", r.Journal))
	}
	return ok("no errors")
}

func checkOutbox(r *Report) result {
	if r.Outbox != nil {
		return blameFullDisk(r, failing("can't access pending prices in the journal: %s", r.Outbox))
	}
	return ok("no errors")
}

func blameFullDisk(r *Report, v result) result {
	if r.Machine.FreeErr == nil && r.Machine.Free < fullDisk {
		return v.withRemedy("The disk is full. Free up space on the GP_DATADIR volume.")
	}
	return v
}

func checkStore(r *Report) result {
	// pgx reports each try on a line of its own, and tries an address both with and without TLS.
	cause := strings.Join(slices.Compact(strings.Split(fmt.Sprint(r.Store), "\n\t")), " ")
	switch {
	case errors.As(r.Store, new(*net.OpError)), errors.As(r.Store, new(*net.DNSError)):
		return failing("the database is unreachable: %s", cause).withRemedy(
			"Check that the database in GP_DATABASEURL is running and reachable from this machine.")
	case errors.As(r.Store, new(net.Error)): // includes context.DeadlineExceeded
		return failing("the database is not responding: %s", cause).withRemedy(
			"Check the database's load and locks, and the network path to it.")
	case errors.Is(r.Store, global.ErrSchema):
		return failing("the database is not set up: %s", cause).withRemedy(
			"Apply the fix that the error names, as the database owner.")
	case r.Store != nil:
		return failing("database error: %s", cause)
	case r.Backlog.Refused > 0:
		return warning("the database rejected %s: %s",
			global.Plural(r.Backlog.Refused, "price"), r.Backlog.Reason).withAdvice(
			"Rejected prices stay in the journal and are retried every hour.",
			"Fix the constraint, trigger or missing partition that the error names.")
	}
	return ok("no errors")
}

func checkRows(r *Report) result {
	invalid := strings.Join(r.FalseRows, ", ")
	unreadable := Named(r.Unreadable, ", ")
	switch {
	case len(r.FalseRows) > 0 && len(r.Unreadable) > 0:
		return warning("the database contains invalid rows: %s; and unreadable rows: %s", invalid, unreadable).
			withAdvice("Nodes ignore these rows, and each one can block the valid row with the same ID.", "")
	case len(r.FalseRows) > 0:
		return warning("the database contains invalid rows: %s", invalid).withAdvice(
			"No quorum signed these rows. Nodes ignore them, but each one can block the valid row with the same ID.",
			"Find out who has write access to the database, then delete these rows.")
	case len(r.Unreadable) > 0:
		return warning("the database contains unreadable rows: %s", unreadable).withAdvice(
			"This node can't decode these rows. Prices with the same IDs stay pending until the rows are fixed.",
			"Don't delete them: they may be valid. Compare them with other rows in SQL, and fix the bad value or "+
				"column type.")
	}
	return ok("no invalid rows found")
}

func checkHistory(r *Report) result {
	if len(r.Gaps) == 0 {
		return ok("no gap found")
	}
	return warning("the history has a gap: prices are missing %s", Named(r.Gaps, ", ")).withRemedy(
		"Replace PEER_URL with the API address of another member or a mirror, and run this as the node's user, " +
			"with its environment: " + r.GapCommand)
}

// checkBacklog reports whether this node is storing prices. An outvoted node isn't (rule 9.5), even if none is
// overdue, because it may be rejecting the prices that the new members sign. That case needs a roster problem too,
// because a node that is joining or has left can be outvoted briefly by the few members that it hears.
func checkBacklog(r *Report) result {
	overdue := unlessInGrace(checkOverdue)(r)
	if !r.Network.Roster.Outvoted || overdue.state == OK && checkProblems(OtherRoster)(r).state == OK {
		return overdue
	}
	v := warning("this node stores no prices while other members have a different roster: %s", checkOverdue(r).detail)
	if overdue.state == Failing {
		v.state = Failing
	}
	return v.withAdvice("Its database gets no new prices, unless other members write to it.",
		"Install the latest roster file on every node. The roster check lists the differences.")
}

// checkOverdue warns about overdue prices. It fails only if nothing at all is being stored, because a single
// price that can't be stored must not make the node unready.
func checkOverdue(r *Report) result {
	normal := normalDelay(r)
	overdue := r.Now.Sub(r.Backlog.Due).Round(time.Second)
	pending := global.Plural(r.Backlog.Waiting, "price") + " pending"
	if r.Backlog.Due.IsZero() || overdue <= normal {
		return ok("%s", pending)
	}
	v := warning("%s: the oldest was due %s ago (up to %s is normal)", pending, overdue, normal)
	if overdue > 2*normal && isStalled(r) {
		idle := "yet"
		if !r.Backlog.Stored.IsZero() {
			idle = "for " + r.Now.Sub(r.Backlog.Stored).Round(time.Second).String()
		}
		v = failing("%s; nothing stored %s", v.detail, idle).withAdvice(
			"No prices are reaching the database. They stay in the journal until they can be stored.", "")
	}
	switch {
	case checkStore(r).state != OK:
		v.remedy = "Fix the database problem that the store check reports."
	case checkOutbox(r).state != OK:
		v.remedy = "Fix the journal problem that the outbox check reports."
	}
	return v
}

// isStalled reports whether the overdue prices show that nothing is being stored, rather than that a few are
// stuck. Either none is known to be stuck and they came after the last stored price, or even the longest
// pause between prices has passed.
func isStalled(r *Report) bool {
	b, normal := &r.Backlog, normalDelay(r)
	stuck := b.Refused + len(r.FalseRows) + len(r.Unreadable)
	return stuck == 0 && b.Stored.Sub(b.Due) < normal || r.Now.Sub(b.Stored) > 2*normal+r.Policy.LongestPause()
}

// normalDelay returns how long a due price may stay pending: until this node's turn in the second flush
// window after it became due.
func normalDelay(r *Report) time.Duration { return max(3*r.Flush, 30*time.Second) }
