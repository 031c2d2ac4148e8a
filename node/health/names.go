package health

// The names of the checks that other packages look for.
const (
	ClockCheck          = "clock"
	DevelopmentKeyCheck = "development_key"
	JournalCheck        = "journal"
	LivePricesCheck     = "live_prices"
	MembersHeardCheck   = "members_heard"
	MembershipCheck     = "membership"
	PeersCheck          = "peers"
	PriceCheck          = "price"
	QuorumPossibleCheck = "quorum_possible"
	QuorumReachedCheck  = "quorum_reached"
	SignerCheck         = "signer"
	StoreCheck          = "store"
)

// The names of the checks that only this package looks for.
const (
	averagesCheck      = "averages"
	backlogCheck       = "backlog"
	duplicateKeyCheck  = "duplicate_key"
	nodeCheck          = "node"
	outboxCheck        = "outbox"
	ownPricesCheck     = "own_prices"
	rosterCheck        = "roster"
	safetyMarginCheck  = "safety_margin"
	settingsAgreeCheck = "settings_agree"
	sourcesCheck       = "sources"
)
