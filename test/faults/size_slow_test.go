//go:build slow

package faults_test

import "time"

func sizes() []size              { return []size{{4, 12}, {7, 6}, {16, 3}} }
func sharedDatabaseSizes() []int { return []int{4, 16, 64} }
func seeds() uint64              { return 30 }
func volatileRounds() int        { return 300 }

func volatileIntervals() []time.Duration { return []time.Duration{15 * time.Second, time.Minute} }

func changesToTry() []change { return changes() }

func healthEpisodes() (seeds uint64, episodes int) { return 8, 8 }

func offsets() int { return 6 }

func marginSeeds() (list []int) {
	for seed := range 4 * len(marginFaults()) {
		list = append(list, seed)
	}
	return list
}
