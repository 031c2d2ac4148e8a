// Package checkname has the names of the health checks that code looks for. The rules in package health use the same
// constants, so the compiler ties each lookup to its check.
package checkname

import "slices"

// Name is a health.Check's Name, which is a plain string in the public API.
type Name string

// The names are released, and must not change.
const (
	Backlog        Name = "backlog"
	Clock          Name = "clock"
	DevelopmentKey Name = "development_key"
	DuplicateKey   Name = "duplicate_key"
	Journal        Name = "journal"
	LivePrices     Name = "live_prices"
	MembersHeard   Name = "members_heard"
	Membership     Name = "membership"
	Node           Name = "node"
	Outbox         Name = "outbox"
	OwnPrices      Name = "own_prices"
	Peers          Name = "peers"
	Price          Name = "price"
	QuorumPossible Name = "quorum_possible"
	QuorumReached  Name = "quorum_reached"
	Roster         Name = "roster"
	SafetyMargin   Name = "safety_margin"
	SettingsAgree  Name = "settings_agree"
	Signer         Name = "signer"
	Sources        Name = "sources"
	Store          Name = "store"
)

// In reports whether a check's name is one of names.
func In(name string, names ...Name) bool { return slices.Contains(names, Name(name)) }
