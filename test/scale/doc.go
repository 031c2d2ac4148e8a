// Package scale measures simulated networks of up to 31 members. scripts/bench.sh members runs it.
package scale
