// Package oldjournal generates the journal of a node that has been running for a long time.
package oldjournal

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
)

// repeatSQL marks the only certificate as stored, and adds ?1 earlier ones that are ?2 seconds apart.
const repeatSQL = `
	UPDATE certificates SET waiting = 0;
	WITH RECURSIVE back(k) AS (SELECT ?1 UNION ALL SELECT k - 1 FROM back WHERE k > 1)
	INSERT INTO certificates (round, root, term, completed, waiting, refused, due, marks)
	SELECT round - k * ?2, randomblob(32), term, 1000 * (round - k * ?2), 0, 0, 1000 * (round - k * ?2), '{}'
	FROM (SELECT * FROM certificates LIMIT 1), back;
	INSERT INTO reports SELECT number, zeroblob(512) FROM certificates WHERE number > 1`

// Create writes a journal with a stored certificate for each round in the period before now. Signing them would take
// hours, so only the newest has a report, by a random key. The others have a placeholder of the size for one pair, and
// a node discards any of them that it tries to load.
func Create(ctx context.Context, path string, policy consensus.Policy, now time.Time, period time.Duration) error {
	newest, err := signAlone(policy, now.Add(-policy.Interval))
	if err != nil {
		return fmt.Errorf("sign the newest certificate: %w", err)
	}
	journal, err := store.OpenJournal(ctx, path, policy.Network, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	termOf := func(round consensus.Round) store.Term {
		return store.Term{Roster: policy.In(round).Members, Quorum: policy.In(round).Quorum}
	}
	_, err = journal.KeepByRound(ctx, termOf, newest)
	if err := errors.Join(err, journal.Close()); err != nil {
		return err
	}
	db, err := sql.Open("sqlite", path+"?_pragma=journal_mode(OFF)&_pragma=cache_size(-65536)")
	if err != nil {
		return fmt.Errorf("open journal: %w", err)
	}
	_, err = db.ExecContext(ctx, repeatSQL, int64(period/policy.Interval), int64(policy.Interval/time.Second))
	if err := errors.Join(err, db.Close()); err != nil {
		return fmt.Errorf("fill journal: %w", err)
	}
	return nil
}

// signAlone signs a round in a network with one member.
func signAlone(like consensus.Policy, at time.Time) ([]*consensus.Certificate, error) {
	policy := consensus.Policy{Network: like.Network, Pairs: like.Pairs, Interval: like.Interval, Quorum: 1}
	key, keyErr := signing.GenerateKey()
	p, priceErr := price.Parse("3000")
	if err := errors.Join(keyErr, priceErr); err != nil {
		return nil, err
	}
	policy.Roster = []signing.Address{key.Address()}
	start := policy.RoundAt(at).Start()
	var quotes []price.Quote
	for _, pair := range policy.Pairs {
		quotes = append(quotes, price.Quote{Pair: pair, Price: p, At: start})
	}
	engine := consensus.NewEngine(policy, key)
	if _, err := engine.Observe(start, start, policy.AttemptAt(start), quotes); err != nil {
		return nil, err
	}
	step, err := engine.Step(start, true)
	if err == nil && len(step.Certificates) == 0 {
		err = errors.New("the engine completed no certificate")
	}
	return step.Certificates, err
}
