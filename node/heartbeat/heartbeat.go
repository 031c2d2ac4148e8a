// Package heartbeat sends a node's status heartbeats, and passes those of the others to package membership. It may use the
// link and read the writer's state, but changes nothing that is signed or stored.
package heartbeat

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
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/link"
	"github.com/gossip-price/gossip-price/node/membership"
)

// Parts holds a Sender's dependencies.
type Parts struct {
	environment.Env
	Version string
	Members *membership.Members
	Link    *link.Link
	Writer  *writer.Writer
	Direct  *Direct
	// Received returns how many recent rounds the node ran, and in how many of them each member's observation arrived.
	Received func() (rounds int, counts map[signing.Address]int)
}

// Sender publishes this node's status heartbeats.
type Sender struct {
	Parts
	started  time.Time
	settings map[string]string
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

// NewSender returns the Sender of a node that has just started.
func NewSender(parts Parts) *Sender {
	return &Sender{
		Parts:    parts,
		started:  parts.Now(),
		settings: sharedSettings(parts.Config),
		wake:     make(chan struct{}, 1),
		extra:    make(chan struct{}, 1),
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
	if cfg.QuorumTolerance > cfg.MaxDeviation { // otherwise it has no effect, and counts as unset
		settings["GP_QUORUMTOLERANCE"] = ppm(cfg.QuorumTolerance)
	}
	if cfg.SharedFeeds && cfg.Feeds != nil { // a node with its own file reports nothing, and so differs from nobody
		settings["GP_SHAREDFEEDS"] = "version " + cfg.Feeds.Version
	}
	return settings
}

// SendSoon sends the next heartbeat at once.
func (h *Sender) SendSoon() { global.Notify(h.wake) }

// SetBlockedBy names the failing check that keeps this node from signing, or none with "". It tells the other members of
// a change at once. They would otherwise learn of it only in the next round, or not until they needed its signature.
func (h *Sender) SetBlockedBy(blockedBy string) {
	if before := h.blockedBy.Swap(blockedBy); before != nil && before != blockedBy {
		h.SendSoon()
	}
}

// CheckHearing tells the other members at once if this node starts or stops needing their copies (rule 5.2).
func (h *Sender) CheckHearing(peers []signing.Address) {
	if said, _ := h.Members.SaidHearsAll(); said != h.Members.HearsAll(h.Now(), peers, h.Link.LongestSilence()) {
		global.Notify(h.extra)
	}
}

// Run sends status heartbeats until ctx is canceled.
func (h *Sender) Run(ctx context.Context) {
	h.send(ctx)
	due := time.NewTimer(secondHeartbeat)
	defer due.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case heartbeat := <-h.Direct.forward:
			h.Link.Publish(ctx, link.Heartbeat, heartbeat)
			continue
		case <-h.retry:
			h.resend(ctx)
			continue
		case <-h.extra:
		case <-h.wake:
			due.Reset(h.Members.Interval())
		case <-due.C:
			due.Reset(heartbeatPause(&h.Policy, h.Members.Interval()))
		}
		h.send(ctx)
	}
}

// heartbeatPause returns the time until the next status heartbeat, at most interval. It aligns with the
// node's tick to save a wakeup, but avoids the start of a long round. Heartbeats share a stream with
// the round's messages, so a lost heartbeat packet would delay them.
func heartbeatPause(policy *consensus.Policy, interval time.Duration) time.Duration {
	pause := interval - environment.Tick + global.UntilTick(environment.Tick)
	due := time.Now().Add(pause)
	intoRound := due.Sub(policy.RoundAt(due).Start())
	if policy.Interval >= interval && intoRound < time.Second {
		return pause - environment.Tick
	}
	return pause
}

// send gossips a new heartbeat, and delivers it directly to a peer or schedules a retry. Retries are gossiped too,
// so that no peer gets a heartbeat that it could hold back from the others (rule 8.9).
func (h *Sender) send(ctx context.Context) {
	h.retry = nil
	if signed := h.sign(); signed != nil {
		h.Link.Publish(ctx, link.Heartbeat, signed)
		if !h.Direct.send(ctx, h.Link, signed) {
			h.retry = time.After(directRetry)
		}
	}
}

// resend retries the direct delivery. It signs a new heartbeat, because receivers would mistake the age of the
// old one for a clock offset.
func (h *Sender) resend(ctx context.Context) {
	if len(h.Direct.peers(h.Link)) == 0 && h.Policy.Admits(h.Address(), h.Now()) {
		h.retry = time.After(directRetry)
	} else {
		h.send(ctx)
	}
}

// sign updates this node's own status and returns it as a heartbeat, or nil if there is nothing to send.
func (h *Sender) sign() []byte {
	writing := h.Writer.State()
	rounds, received := h.Received()
	blockedBy, _ := h.blockedBy.Load().(string)
	signed, err := h.Members.Heartbeat(h.Now(), h.Key, &membership.Own{
		Started:      h.started,
		Version:      h.Version,
		Settings:     h.settings,
		Connected:    h.Link.Connected(),
		Silence:      h.Link.LongestSilence(),
		Rounds:       rounds,
		Received:     received,
		Store:        writing.Store,
		StoredUntil:  writing.Backlog.Stored,
		Waiting:      writing.Backlog.Waiting,
		WaitingSince: writing.Backlog.Since,
		BlockedBy:    blockedBy,
	})
	if err != nil {
		h.Log.Error("failed to create status heartbeat", "err", err)
		return nil
	}
	if !h.Policy.Admits(h.Address(), h.Now()) { // peers ignore heartbeats from non-members
		return nil
	}
	return signed
}
