package summary

// Process is the kind of process that serves the API.
type Process string

// The kinds of process. /v1/summary publishes these values.
const (
	Starting      Process = "starting" // not known yet
	GossipNode    Process = "node"
	BootstrapNode Process = "bootstrap"
	Relay         Process = "relay"
)

// Identified is implemented by an api.Checker that says what kind of process it is. The method returns a string,
// because the mirror can't import this package.
type Identified interface {
	Process() string
}
