//go:build slow

package faults_test

import (
	"flag"
	"time"
)

// The simulations come in two sizes. The small one runs for every commit, and scripts/simulate.sh runs the full one.
var fullSize = flag.Bool("full", false, "simulate larger networks, more rounds and more seeds")

func smallOrFull[T any](small, full T) T {
	if *fullSize {
		return full
	}
	return small
}

func sizes() []size              { return smallOrFull([]size{{4, 1}}, []size{{4, 12}, {7, 6}, {16, 3}}) }
func sharedDatabaseSizes() []int { return smallOrFull([]int{4}, []int{4, 16, 64}) }
func holdingSizes() []int        { return smallOrFull([]int{4}, []int{4, 7}) }
func seeds() uint64              { return smallOrFull[uint64](3, 30) }
func offsets() int               { return smallOrFull(1, 6) }
func volatileRounds() int        { return smallOrFull(20, 300) }
func changesToTry() []change     { return smallOrFull([]change{replacement()}, changes()) }

func volatileIntervals() []time.Duration {
	return smallOrFull([]time.Duration{15 * time.Second}, []time.Duration{15 * time.Second, time.Minute})
}

func healthEpisodes() (seeds uint64, episodes int) {
	return smallOrFull[uint64](2, 8), smallOrFull(4, 8)
}

// marginSeeds draws each fault four times. The small size has one fault that leaves a margin, and four that must not.
func marginSeeds() []int {
	var all []int
	for seed := range 4 * len(marginFaults()) {
		all = append(all, seed)
	}
	return smallOrFull([]int{4, 5, 6, 9, 18}, all)
}

// finalityTrials returns the members and quorum of each network, the seeds, and the time between the moments in a round
// at which a fault begins.
func finalityTrials() (networks [][2]int, seeds uint64, step time.Duration) {
	networks = smallOrFull([][2]int{{4, 3}, {5, 3}}, [][2]int{{3, 2}, {3, 3}, {4, 2}, {4, 3}, {5, 3}, {5, 4}, {7, 5}})
	return networks, smallOrFull[uint64](1, 2), smallOrFull(30*time.Millisecond, 15*time.Millisecond)
}
