package members

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/membership"
)

// maxDescribedLimits is how many differing pairs are described for each member.
const maxDescribedLimits = 5

// survey holds what the descriptions of all members share.
type survey struct {
	*membership.Survey
	foreign []Foreign
}

func (s *survey) describeAll(addresses []signing.Address) (list []Member) {
	for _, a := range addresses {
		list = append(list, s.describe(a))
	}
	return list
}

func (s *survey) describe(a signing.Address) Member {
	h, isHeard := s.Heard[a]
	m := Member{
		Address:     a,
		Name:        s.Policy.Members().Names()[a],
		Alive:       a == s.Self || h.Alive,
		Connected:   slices.Contains(s.Connected, a),
		Protocols:   s.protocols(a),
		ConnectedTo: []int{},
		Received:    []int{},
	}
	if !isHeard {
		return m
	}
	status := h.Status
	m.LastHeard.Time, m.ClockOffset, m.LostConnection = h.Arrived, h.ClockOffset, h.Disconnected
	m.Started.Time, m.Version, m.BlockedBy = h.Started, printable(status.GetVersion()), printable(status.GetBlockedBy())
	m.OtherRoster = !h.SharesRoster
	s.describeSettings(&m, status)
	s.describeLimits(&m, h.Limits)
	m.AgreementLimit = max(ppmOf(status, toleranceSetting), ppmOf(status, "GP_MAXDEVIATION"))
	m.Store, m.Waiting = printable(status.GetStore()), status.GetWaiting()
	if round := consensus.Round(status.GetStored()); round > 0 {
		m.StoredUntil.Time = round.Start()
	}
	if m.Waiting > 0 {
		m.WaitingFor = max(0, h.Clock.UnixMilli()-int64(status.GetWaitingSince()))
	}
	m.ConnectedTo, m.Received, m.Rounds = h.ConnectedTo, h.Received, int(status.GetRounds())
	return m
}

// protocols returns the protocol versions that a member supports, or nil if they are unknown.
func (s *survey) protocols(a signing.Address) []uint32 {
	for _, foreign := range s.foreign {
		if foreign.Address == a && !foreign.OtherNetwork { // its last heartbeat predates the version change
			return []uint32{uint32(foreign.Protocol)}
		}
	}
	h, isHeard := s.Heard[a]
	if !isHeard {
		return nil
	}
	named := h.Status.GetProtocols()
	return named[:min(len(named), maxProtocols)]
}

// describeSettings adds the settings that differ from this node's. It skips any that only one side reports.
func (s *survey) describeSettings(m *Member, status *wire.Status) {
	own, hasSent := s.Heard[s.Self]
	if !hasSent || maps.Equal(own.Status.GetSettings(), status.GetSettings()) {
		return
	}
	ours, others := settingsOf(own.Status), settingsOf(status)
	dated := own.Status.GetRoster() != nil || status.GetRoster() != nil && !s.Policy.Open()
	for _, name := range slices.Sorted(maps.Keys(ours)) {
		isInRoster := dated && (name == membership.SignersSetting || name == membership.QuorumSetting) // see Conflicts
		if theirs, reported := others[name]; reported && theirs != ours[name] && !isInRoster {
			m.OtherSettings = append(m.OtherSettings, name)
			m.Differs = append(m.Differs, describeDifference(name, theirs, ours[name]))
		}
	}
}

// describeLimits adds a member's differing limits to its differing settings.
func (s *survey) describeLimits(member *Member, limits map[price.Pair]price.Limits) {
	if len(limits) > 0 {
		member.OtherSettings = append(member.OtherSettings, "GP_FEEDS")
	}
	pairs := slices.Sorted(maps.Keys(limits))
	for _, pair := range pairs[:min(len(pairs), maxDescribedLimits)] {
		member.Differs = append(member.Differs, fmt.Sprintf("%s has %s (%s on this node)", pair, limits[pair], s.Policy.Limits[pair]))
	}
}

func describeDifference(name, theirs, ours string) string {
	if len(theirs) > membership.MaxText || len(ours) > membership.MaxText { // hashes
		return name + " differs from this node's"
	}
	return fmt.Sprintf("%s is %s (%s on this node)", name, printable(theirs), ours)
}

const toleranceSetting = "GP_QUORUMTOLERANCE"

// ppmOf returns a heartbeat's setting in parts per million, or 0.
func ppmOf(status *wire.Status, setting string) uint64 {
	ppm, err := strconv.ParseUint(strings.TrimSuffix(status.GetSettings()[setting], " ppm"), 10, 32)
	if err != nil {
		return 0
	}
	return ppm
}

// settingsOf returns the settings in a heartbeat. A node omits GP_QUORUMTOLERANCE if it has none, or doesn't know it.
func settingsOf(status *wire.Status) map[string]string {
	settings := map[string]string{toleranceSetting: "unset"}
	maps.Copy(settings, status.GetSettings())
	return settings
}

// printable truncates an untrusted string from another member and makes it safe to print.
func printable(s string) string {
	s = s[:min(len(s), membership.MaxText+2)] // room for a hash with its 0x
	return strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII || !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, s)
}
