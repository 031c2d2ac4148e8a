// Package month has a benchmark that runs nodes, a relay and a mirror for a simulated month. It may use any package
// outside cmd.
package month
