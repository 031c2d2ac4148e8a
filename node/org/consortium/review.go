package consortium

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/org"
)

// Review describes everything that a party agrees to by accepting n, followed by any warnings and the
// fingerprint. If before is not nil, lines that were added or removed since then start with + or -.
func (n *Network) Review(before *Network, now time.Time) string {
	var text strings.Builder
	lines, previous := n.describe(now), cmp.Or(before, n).describe(now)
	for _, line := range previous {
		if !slices.Contains(lines, line) {
			text.WriteString("- " + line + "\n")
		}
	}
	for _, line := range lines {
		if slices.Contains(previous, line) {
			text.WriteString("  " + line + "\n")
		} else {
			text.WriteString("+ " + line + "\n")
		}
	}
	text.WriteString(n.describeFeeds(before))
	for _, warning := range n.warnings(before, now) {
		text.WriteString("WARNING: " + warning + ".\n")
	}
	return text.String() + "\nFingerprint: " + n.Fingerprint() + "\n"
}

func (n *Network) describe(now time.Time) (lines []string) {
	add := func(kind, text string) { lines = append(lines, fmt.Sprintf("%-9s %s", kind, text)) }
	for _, m := range n.Roster.MemberLinesInOrder() {
		name := n.Roster.Names()[m.Address]
		add("member", fmt.Sprintf("%s %s%s%s", m.Address, name, dated("from", m.From), dated("until", m.Until)))
	}
	for _, period := range n.Roster.Periods() {
		add("quorum", fmt.Sprintf("%d of %d%s", period.Quorum, len(period.Members), dated("from", period.From)))
	}
	for _, endpoint := range n.endpoints() {
		if name := n.Roster.Names()[ownerOf(endpoint)]; name != "" && validHost.MatchString(endpoint) {
			endpoint = withoutPeerID(endpoint) + " (" + name + ")"
		}
		add("bootstrap", endpoint)
	}
	for line := range strings.Lines(formatSettings(n.settings)) {
		if !strings.HasPrefix(line, "GP_BOOTSTRAPADDR=") {
			add("setting", strings.TrimSpace(line))
		}
	}
	for _, host := range slices.Sorted(maps.Keys(n.hosts)) {
		add("host", host+" receives "+cmp.Or(strings.Join(n.hosts[host], ", "), "no secret"))
	}
	for _, risk := range n.describeCollusion(now) {
		add("risk", risk)
	}
	return slices.Compact(lines)
}

// usualLimit is how far apart, in ppm, observations may be before a review points out the cost.
const usualLimit = 10_000

// describeCollusion says how far less than a quorum can move a price, under the current roster and each coming one.
func (n *Network) describeCollusion(now time.Time) (risks []string) {
	limit, setting := n.config.QuorumTolerance, "GP_QUORUMTOLERANCE"
	if limit == 0 {
		limit, setting = n.config.MaxDeviation, "GP_MAXDEVIATION"
	}
	if limit <= usualLimit {
		return nil
	}
	for _, period := range n.Roster.PeriodsFrom(now) {
		// They can report just a quorum of observations, and half of those decide the lower median.
		colluding := (period.Quorum + 1) / 2
		if colluding == period.Quorum { // a single member can sign anything
			continue
		}
		risks = append(risks, fmt.Sprintf("%s of %d can move a price by up to %s (%s)%s",
			global.Plural(colluding, "colluding member"), len(period.Members), global.Percent(limit, -1), setting,
			dated("from", period.From)))
	}
	return risks
}

func dated(word string, date time.Time) string {
	if date.IsZero() {
		return ""
	}
	return " " + word + " " + global.RFC3339(date)
}

// HasUnsafeQuorum reports whether too few keys can sign a price, now or after a scheduled change.
func (n *Network) HasUnsafeQuorum(now time.Time) bool {
	return slices.ContainsFunc(n.Roster.PeriodsFrom(now), org.IsUnsafe)
}

func (n *Network) warnings(before *Network, now time.Time) (warnings []string) {
	warnings = slices.Concat(org.QuorumWarnings(n.Roster.PeriodsFrom(now)), n.hostWarnings(), n.config.Warnings(), n.feedsNotes)
	if n.ignoresFeeds {
		warnings = append(warnings, "the fingerprint doesn't cover the directory's "+feedsFile+"; "+howToShareFeeds)
	}
	if before != nil {
		warnings = append(warnings, n.changeWarnings(before, now)...)
	}
	return warnings
}

func (n *Network) changeWarnings(before *Network, now time.Time) (warnings []string) {
	if before.Roster.PeriodsFrom(now)[0].Digest != n.Roster.PeriodsFrom(now)[0].Digest {
		warnings = append(warnings, "this changes the members or quorum of past rounds. "+
			"Unless you missed the deadline of a change, this copy is outdated or wrong")
	}
	periods := before.Roster.Periods()
	for i, period := range periods[1:] {
		for _, a := range periods[i].Without(period.Term) {
			if !slices.Contains(period.PresentAndComing, a) && slices.Contains(n.Roster.ActiveFrom(period.From), a) {
				warnings = append(warnings, fmt.Sprintf("this undoes the removal of %s at %s, so that key stays valid. "+
					"Unless all members intend that, this copy is outdated or wrong",
					before.Roster.Names().Label(a), global.RFC3339(period.From)))
			}
		}
	}
	if before.config.FetchPriceInterval != n.config.FetchPriceInterval {
		warnings = append(warnings, "nodes with different intervals miss rounds, so don't restart them one "+
			"at a time. All members should accept and restart together, just after a round. Then restart relays and "+
			"mirrors with this directory, and update the contract's maxAge with 'gossip-price contract check'")
	}
	return warnings
}

// hostWarnings counts the bootstrap nodes that remain after all scheduled changes.
func (n *Network) hostWarnings() []string {
	leaves := func(endpoint string) bool {
		owner := ownerOf(endpoint)
		return n.lists(owner) && !n.Roster.LastPeriod().Has(owner)
	}
	if len(slices.DeleteFunc(n.endpoints(), leaves)) >= 2 {
		return nil
	}
	return []string{"fewer than two members will be reachable (see 'keygen --host'), so the network may disconnect"}
}
