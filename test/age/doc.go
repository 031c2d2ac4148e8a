// Package age compares a new deployment with one that has ten times the history. Run it with scripts/bench.sh age.
package age
