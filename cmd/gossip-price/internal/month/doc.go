// Package month has a benchmark that runs nodes, a relay and a mirror for a simulated month. It is here, and not
// under test/, because only the program's own packages can import the mirror.
package month
