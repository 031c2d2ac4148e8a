package health

import (
	"fmt"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
)

// lowSpace is how many bytes should be free. The journal grows while the price store is away.
const lowSpace = 512 << 20

// machineRules check the disk, the key file and the rights of the database user.
func machineRules() []Rule {
	return []Rule{{
		Name:     "disk",
		Worst:    Warning,
		evaluate: checkDisk,
		Meaning:  "When the disk is full, this node can't save signed prices and co-signs nothing.",
		Remedy:   "Make space on the disk of GP_DATADIR.",
	}, {
		Name:        "key_file",
		Worst:       Warning,
		evaluate:    checkKeyFile,
		onBootstrap: true,
		Meaning: "Anybody who can read the key can sign as this node. " +
			"The node will not start again with this file.",
		Remedy: "Give the file to the node's user, with mode 600. If others may have read it, make a new key.",
	}, {
		Name:     "database_role",
		Worst:    Failing,
		evaluate: checkDatabaseRole,
		Meaning:  "The node can't store prices, or somebody who breaks into it could change stored ones.",
		Remedy: "Run 'gossip-price migrate' as the database's owner, with GP_NODEDATABASEURL: it gives a " +
			"user just these rights.",
	}}
}

func checkDisk(s *Snapshot) verdict {
	free := s.Machine.Free >> 20
	switch {
	case s.Machine.FreeErr != nil:
		return warning("free space is not known: %s", s.Machine.FreeErr)
	case s.Machine.Free < lowSpace:
		return warning("%d MiB are free in GP_DATADIR, at least %d should be", free, lowSpace>>20)
	}
	return ok("%d MiB are free in GP_DATADIR", free)
}

func checkKeyFile(s *Snapshot) verdict {
	switch {
	case s.Machine.KeyErr != nil:
		return warning("%s", s.Machine.KeyErr)
	case s.Machine.KeyFile == "":
		return ok("the key is in GP_PRIVATEKEY")
	}
	return ok("nobody else can read %s", s.Machine.KeyFile)
}

func checkDatabaseRole(s *Snapshot) verdict {
	m := &s.Machine
	switch {
	case len(m.Missing) > 0:
		return failing("the database user may not do what a node needs: %s", strings.Join(m.Missing, ", "))
	case len(m.Excess) > 0:
		return warning("the database user may do more than a node needs: %s", strings.Join(m.Excess, ", "))
	}
	return ok("the database user has no right that a node does not need")
}

// Speed is how the node's machine coped with the last attempt.
type Speed struct {
	Load   consensus.Load
	Worked time.Duration // how long the node's own work took, with the waits for a CPU
}

// speedRules check that the machine keeps up with the rounds.
func speedRules() []Rule {
	return []Rule{{
		Name:     "speed",
		Worst:    Warning,
		evaluate: checkSpeed,
		Meaning: "Rounds end before their work is done. With more than 64 pairs the node observes only a part of " +
			"them in each round, each pair in its turn.",
		Remedy: "Give the node more CPU, or use fewer GP_PAIRS or a longer GP_FETCHPRICEINTERVAL on all nodes.",
	}}
}

func checkSpeed(s *Snapshot) verdict {
	if s.Speed.Load.Skipped == 0 {
		return ok("the machine keeps up with rounds of %s", s.Policy.Interval)
	}
	detail := fmt.Sprintf("the machine is too slow for rounds of %s: the node's own work took %s",
		s.Policy.Interval, s.Speed.Worked.Round(time.Millisecond))
	pairs := len(s.Policy.Pairs)
	if part := s.Speed.Load.Observed(pairs); part < pairs {
		return warning("%s, and it observes about %d of %d pairs at a time", detail, part, pairs)
	}
	return warning("%s", detail)
}
