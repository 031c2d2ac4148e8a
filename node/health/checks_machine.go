package health

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
)

// lowSpace is the free space, in bytes, below which the disk check warns. The journal needs room to grow
// during a database outage.
const lowSpace = 512 << 20

// machineRules check the disk, the key file and the database user's privileges.
func machineRules() []Rule {
	return []Rule{{
		Name:     "disk",
		Worst:    Warning,
		evaluate: checkDisk,
		Meaning:  "If the disk fills up, this node stops co-signing prices.",
		Remedy:   "Free up space on the GP_DATADIR volume.",
	}, {
		Name:        "key_file",
		Worst:       Warning,
		evaluate:    checkKeyFile,
		onBootstrap: true,
		Meaning:     "Anyone who can read the key can sign as this node. The node won't restart with this file.",
		Remedy:      "Fix the file's owner and mode. Replace the key if it may have leaked.",
	}, {
		Name:     "database_role",
		Worst:    Failing,
		evaluate: checkDatabaseRole,
		Meaning:  "The database user has too few privileges to store prices, or more than it needs.",
		Remedy:   "Run 'gossip-price migrate' as the database owner with GP_NODEDATABASEURL set, and use that URL.",
	}}
}

func checkDisk(r *Report) result {
	free := r.Machine.Free >> 20
	switch {
	case r.Machine.FreeErr != nil:
		return warning("can't measure free disk space: %s", r.Machine.FreeErr).withAdvice(
			"This node can't warn you before the disk fills up.",
			"Check that GP_DATADIR is accessible and that its disk is responding.")
	case r.Machine.Free < lowSpace:
		return warning("low disk space: %d MiB free in GP_DATADIR, %d MiB recommended", free, lowSpace>>20)
	}
	return ok("%d MiB free in GP_DATADIR", free)
}

func checkKeyFile(r *Report) result {
	switch err := r.Machine.KeyErr; {
	case errors.Is(err, signing.ErrExposed):
		return warning("%s", err)
	case err != nil:
		return warning("%s", err).withAdvice(
			"The node is using the key it loaded at startup, but it won't restart without the file.",
			"Restore the key file before you restart the node.")
	case r.Machine.KeyFile == "":
		return ok("the key comes from GP_PRIVATEKEY, GP_REMOTEKEY or a pipe")
	}
	return ok("%s has safe permissions", r.Machine.KeyFile)
}

func checkDatabaseRole(r *Report) result {
	m := &r.Machine
	switch {
	case len(m.Missing) > 0:
		return failing("the database user is missing privileges: %s", strings.Join(m.Missing, ", ")).withAdvice(
			"This node can't store prices.",
			"Run 'gossip-price migrate' as the database owner, with GP_NODEDATABASEURL set to this node's URL.")
	case len(m.Excess) > 0:
		return warning("the database user has excess privileges: %s", strings.Join(m.Excess, ", ")).withAdvice(
			"An attacker who compromises this node could tamper with stored prices.",
			"To create a restricted user, run 'gossip-price migrate' as the database owner with "+
				"GP_NODEDATABASEURL set. Then use that URL as GP_DATABASEURL.")
	}
	return ok("the database user has no excess privileges")
}

// speedRules check that the signer and the machine keep up with the rounds.
func speedRules() []Rule {
	return []Rule{{
		Name:     SignerCheck,
		Worst:    Failing,
		evaluate: checkSigner,
		Meaning:  "This node can't sign in time, so the network tolerates fewer failures.",
		Remedy:   "Check the KMS or HSM in GP_REMOTEKEY, and this node's access to it. The node keeps retrying.",
	}, {
		Name:     "speed",
		Worst:    Warning,
		evaluate: checkSpeed,
		Meaning:  "The node can't finish its work before each round ends.",
		Remedy:   "Add CPU, or reduce GP_PAIRS or increase GP_FETCHPRICEINTERVAL on all nodes.",
	}}
}

func checkSigner(r *Report) result {
	v := judgeSigner(r)
	v.subject = r.Signer.Location
	return v
}

func judgeSigner(r *Report) result {
	signer, latency := &r.Signer, r.Signer.Latency.Round(time.Millisecond)
	switch stage := r.Policy.Stage().Round(time.Millisecond); {
	case signer.Location == "":
		return ok("the key is in this node's memory")
	case signer.Err != nil:
		return failing("the signer is failing: %s: %s", signer.Location, signer.Err)
	case signer.Failures > 0:
		return warning("the signer is unreliable: %d of the last 16 signatures by %s failed; see the log",
			signer.Failures, signer.Location).withAdvice("This node may miss rounds.", "")
	case latency > stage*3/4:
		return warning("the signer is slow: %s takes %s per signature, and other nodes wait only %s",
			signer.Location, latency, stage).withAdvice(
			"This node's signatures may arrive too late to count, and can delay prices.",
			"Use a KMS or HSM that is closer to this node.")
	}
	return ok("%s takes %s per signature", signer.Location, latency)
}

func checkSpeed(r *Report) result {
	if r.Speed.Load.Skipped == 0 {
		return ok("keeping up with %s rounds", r.Policy.Interval)
	}
	detail := fmt.Sprintf("this machine is too slow for %s rounds: processing took %s",
		r.Policy.Interval, r.Speed.Worked.Round(time.Millisecond))
	pairs := len(r.Policy.Pairs)
	if part := r.Speed.Load.Observed(pairs); part < pairs {
		return warning("%s, observing about %d of %d pairs at a time", detail, part, pairs).withAdvice(
			"To keep up, the node observes its pairs in rotation, so each pair skips some rounds.", "")
	}
	return warning("%s", detail)
}
