package monitor

import (
	"errors"
	"log/slog"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/fetch"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/internal/logattr"
	"github.com/gossip-price/gossip-price/node/internal/offline"
	"github.com/gossip-price/gossip-price/node/status/sources"
)

// DescribeSource summarizes the latest responses for the price check. knowsOfPrice is whether the node has ever seen a
// signed price.
func DescribeSource(env environment.Env, latest sources.Latest, knowsOfPrice bool) health.Source {
	source := health.SourceOf(&env.Policy, latest.At, fetch.Without(latest.Pairs, latest.Old), latest.Responses, latest.Err)
	source.Old, source.Recorded = latest.Old, latest.Recorded
	if source.Err != nil && !latest.EverPriced && !knowsOfPrice && offline.WouldHelp(&env.Config, latest.Responses) {
		source.Err = offline.Error{Err: source.Err}
	}
	return source
}

// LogMissing logs the pairs without a price. It warns only if there were none before.
func LogMissing(log *slog.Logger, round consensus.Round, source health.Source, before sources.Latest) {
	write := log.Warn
	if len(before.Missing()) > 0 {
		write = log.Debug
	}
	fields := []any{
		"missing", len(source.Missing), "first", source.Missing[0], "round_time", logattr.RoundTime(round), "err", source.Err,
	}
	if err, ok := errors.AsType[offline.Error](source.Err); ok {
		fields = append(fields, "remedy", "Check this machine's internet access. "+err.Remedy())
	}
	write("prices missing", fields...)
}
