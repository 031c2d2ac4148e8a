//go:build record

package released_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/forge"
)

// partitioned records a dump of a table that is partitioned by month, its rows as the release prints them, and
// the file that "prune --export" writes for them.
func (r *recorder) partitioned() {
	owner, node := r.database()
	dir := r.TempDir()
	// Nodes only sign the current round, so rows of past months are signed here and inserted by the release's mirror.
	var rows strings.Builder
	for i, offset := range []time.Duration{-time.Minute, 0, 40 * 24 * time.Hour} {
		at := time.Date(2025, time.February, 1, 0, 0, 0, 0, time.UTC).Add(offset)
		for j := range 2 {
			at := at.Add(time.Duration(j) * recordedInterval)
			certificate := r.certify(at, 3000+100*i+10*j)
			r.must(json.NewEncoder(&rows).Encode(certificate.Row(cluster.Network, recordedPair)))
		}
	}
	r.create(dir, "prices.jsonl", rows.String())
	inDir := func(database, command string) string {
		return mustRun(r.T, r.program, dir, []string{"GP_DATABASEURL=" + database}, strings.Fields(command)...)
	}
	const network = " --network " + cluster.Network
	inDir(node, "mirror --from prices.jsonl --signers "+setting(r.T, r.release.nodeSettings(r.T), "GP_SIGNERS")+network)
	inDir(owner, "migrate --partition")
	r.create(dir, "prices.jsonl", inDir(node, "prices --all --json"+network))
	r.create(dir, "postgres.sql", string(r.dump(owner)))
	inDir(owner, "prune --older-than 2025-06-01 --export pruned.csv --yes")
	r.copyTree("partitioned", dir)
}

// certify signs a past round with the keys of newNetwork's members, who each observe a few cents more than dollars.
func (r *recorder) certify(at time.Time, dollars int) *consensus.Certificate {
	f, keys := forge.New(r, cluster.Network), forge.Keys(r, 5)[1:]
	var observations []*wire.Observation
	for i, key := range keys {
		prices := fmt.Sprintf("%s %d.2%d\n", recordedPair, dollars, i+1)
		observations = append(observations, f.Observation(key, consensus.Attempt{Round: consensus.Round(at.Unix())}, at, prices))
	}
	report := f.Encode(f.Report([]string{recordedPair}, observations, keys...))
	certificate, err := consensus.ReadCertificate(signing.NewDomain(cluster.Network), report)
	r.must(err)
	return certificate
}
