package membership

import (
	"encoding/json"
	"maps"

	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	// limitsBudget is how many bytes of a heartbeat may be limits. The rest follow in the next ones (rule 8.10).
	limitsBudget = 4 << 10
	// entryOverhead is how many bytes the wire format adds to each setting, at most.
	entryOverhead = 8
)

// withLimits returns a copy of a status with the limits of the next pairs.
func (m *Members) withLimits(status *wire.Status) *wire.Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	status, size := proto.CloneOf(status), 0
	if status.Settings == nil {
		status.Settings = map[string]string{}
	}
	for range m.policy.Pairs {
		pair := m.policy.Pairs[m.nextAnnounced]
		text, _ := json.Marshal(m.policy.Limits[pair]) // never fails
		if size += len(pair) + len(text) + entryOverhead; size > limitsBudget {
			break
		}
		status.Settings[string(pair)] = string(text)
		m.nextAnnounced = (m.nextAnnounced + 1) % len(m.policy.Pairs)
	}
	return status
}

// takeLimits removes the limits from a heartbeat's settings, and returns a copy of the known differences that includes them.
func (m *Members) takeLimits(h *heartbeat, known map[price.Pair]price.Limits) map[price.Pair]price.Limits {
	differing := map[price.Pair]price.Limits{}
	maps.Copy(differing, known)
	for _, pair := range m.policy.Pairs {
		var limits price.Limits
		text, isAnnounced := h.Status.GetSettings()[string(pair)]
		if !isAnnounced || json.Unmarshal([]byte(text), &limits) != nil {
			continue
		}
		delete(h.Status.GetSettings(), string(pair))
		delete(differing, pair)
		if limits != m.policy.Limits[pair] {
			differing[pair] = limits
		}
	}
	return differing
}

// OtherLimits implements consensus.Policy.OtherLimits. The caller must not modify the result.
func (m *Members) OtherLimits(member signing.Address) map[price.Pair]price.Limits {
	m.mu.Lock()
	defer m.mu.Unlock()
	if h := m.heard[member]; h != nil {
		return h.limits
	}
	return nil
}
