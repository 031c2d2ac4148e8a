// Package relayfaults tests the relay against misbehaving chains, RPC providers and nodes. It runs one relay per
// failure mode and compares what each relay reports with the actual state of its contract. The tests have the
// build tag slow, and log a table of their results.
package relayfaults
