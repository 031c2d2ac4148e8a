package node

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store/writer"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// heartbeater publishes this node's status heartbeats.
type heartbeater struct {
	environment
	started  time.Time
	version  string
	settings map[string]string
	members  *members.Members
	history  *history.History
	link     *link
	writer   *writer.Writer
	direct   *directDelivery
	wake     chan struct{} // capacity 1; triggers an immediate heartbeat
	// extra is like wake, but doesn't put off the next regular heartbeat, which may be the one that proves a duplicate
	// key (rule 8.8).
	extra chan struct{}
	// blockedBy holds the name of a failing check that keeps this node from signing, or "".
	blockedBy atomic.Value

	retry <-chan time.Time // fires when a failed direct delivery is due for another attempt
}

// secondHeartbeat is the delay before the second status heartbeat. It is short because the first may have
// been sent before any peer connected.
const secondHeartbeat = 2 * time.Second

func newHeartbeater(
	env environment, m memory, l *link, w *writer.Writer, d *directDelivery, version string,
) *heartbeater {
	return &heartbeater{
		environment: env,
		started:     env.now(),
		version:     version,
		settings:    sharedSettings(env.cfg),
		members:     m.members,
		history:     m.history,
		link:        l,
		writer:      w,
		direct:      d,
		wake:        make(chan struct{}, 1),
		extra:       make(chan struct{}, 1),
	}
}

// sharedSettings returns the settings that must match across a network, by name: those with the tag "compared", and
// the version of a shared feeds file. Other nodes compare the values as strings, so their format must not change.
// With a roster file, Members.Heartbeat substitutes the current round's members and quorum.
func sharedSettings(cfg config.Config) map[string]string {
	list := func(items any) string { return strings.Trim(fmt.Sprint(items), "[]") }
	ppm := func(parts uint64) string { return fmt.Sprintf("%d ppm", parts) }
	settings := map[string]string{
		"GP_SIGNERS":            list(cfg.Signers),
		"GP_PAIRS":              list(cfg.Pairs),
		"GP_MINIMUMSIGNERCOUNT": strconv.Itoa(cfg.MinimumSignerCount),
		"GP_MAXDEVIATION":       ppm(cfg.MaxDeviation),
		"GP_DEVIATIONTHRESHOLD": ppm(cfg.DeviationThreshold),
		"GP_HEARTBEAT":          cfg.Heartbeat.String(),
		"GP_FETCHPRICEINTERVAL": cfg.FetchPriceInterval.String(),
		"GP_CLOCKSKEW":          cfg.ClockSkew.String(),
		"GP_SETTLEPERIOD":       cfg.SettlePeriod.String(),
		"GP_FLUSHINTERVAL":      cfg.FlushInterval.String(),
	}
	if cfg.QuorumTolerance > cfg.MaxDeviation { // otherwise the node decides like a release without this setting
		settings["GP_QUORUMTOLERANCE"] = ppm(cfg.QuorumTolerance)
	}
	if cfg.SharedFeeds && cfg.Feeds != nil { // a node with its own file reports nothing, and so differs from nobody
		settings["GP_SHAREDFEEDS"] = "version " + cfg.Feeds.Version
	}
	return settings
}

// setBlockedBy tells the other members at once if this node has become able or unable to sign.
func (h *heartbeater) setBlockedBy(name string) {
	if before := h.blockedBy.Swap(name); before != nil && before != name {
		global.Notify(h.wake)
	}
}

// checkHearing tells the other members at once if this node starts or stops needing their copies (rule 5.2).
func (h *heartbeater) checkHearing(peers []signing.Address) {
	if said, _ := h.members.SaidHearsAll(); said != h.members.HearsAll(h.now(), peers, h.link.longestSilence()) {
		global.Notify(h.extra)
	}
}

// Run sends status heartbeats until ctx is canceled.
func (h *heartbeater) Run(ctx context.Context) {
	h.send(ctx)
	due := time.NewTimer(secondHeartbeat)
	defer due.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case heartbeat := <-h.direct.forward:
			h.link.publish(ctx, heartbeatMessage, heartbeat)
			continue
		case <-h.retry:
			h.resend(ctx)
			continue
		case <-h.extra:
		case <-h.wake:
			due.Reset(h.members.Interval())
		case <-due.C:
			due.Reset(heartbeatPause(&h.policy, h.members.Interval()))
		}
		h.send(ctx)
	}
}

// heartbeatPause returns the time until the next status heartbeat, at most interval. It aligns with the
// health check tick to save a wakeup, but avoids the start of a long round. Heartbeats share a stream with
// the round's messages, so a lost heartbeat packet would delay them.
func heartbeatPause(policy *consensus.Policy, interval time.Duration) time.Duration {
	pause := interval - health.Period + global.UntilTick(health.Period)
	due := time.Now().Add(pause)
	intoRound := due.Sub(policy.RoundAt(due).Start())
	if policy.Interval >= interval && intoRound < time.Second {
		return pause - health.Period
	}
	return pause
}

// send gossips a new heartbeat, and delivers it directly to a peer or schedules a retry. Retries are gossiped too,
// so that no peer gets a heartbeat that it could hold back from the others (rule 8.9).
func (h *heartbeater) send(ctx context.Context) {
	h.retry = nil
	if signed := h.sign(); signed != nil {
		h.link.publish(ctx, heartbeatMessage, signed)
		if !h.direct.send(ctx, h.link, signed) {
			h.retry = time.After(directRetry)
		}
	}
}

// resend retries the direct delivery. It signs a new heartbeat, because receivers would mistake the age of the
// old one for a clock offset.
func (h *heartbeater) resend(ctx context.Context) {
	if len(h.direct.peers(h.link)) == 0 && h.policy.Admits(h.Address(), h.now()) {
		h.retry = time.After(directRetry)
	} else {
		h.send(ctx)
	}
}

// sign updates this node's own status and returns it as a heartbeat, or nil if there is nothing to send.
func (h *heartbeater) sign() []byte {
	writing := h.writer.State()
	rounds, received := h.history.Received()
	blockedBy, _ := h.blockedBy.Load().(string)
	signed, err := h.members.Heartbeat(h.now(), h.key, &members.Own{
		Started:      h.started,
		Version:      h.version,
		Settings:     h.settings,
		Connected:    h.link.connected(),
		Silence:      h.link.longestSilence(),
		Rounds:       rounds,
		Received:     received,
		Store:        writing.Store,
		StoredUntil:  writing.Backlog.Stored,
		Waiting:      writing.Backlog.Waiting,
		WaitingSince: writing.Backlog.Since,
		BlockedBy:    blockedBy,
	})
	if err != nil {
		h.log.Error("failed to create status heartbeat", "err", err)
		return nil
	}
	if !h.policy.Admits(h.Address(), h.now()) { // peers ignore heartbeats from non-members
		return nil
	}
	return signed
}
