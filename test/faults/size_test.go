//go:build !slow

package faults_test

import "time"

// These sizes are small enough for every test run. size_slow_test.go has the full ones.

func sizes() []size              { return []size{{4, 1}} }
func sharedDatabaseSizes() []int { return []int{4} }
func seeds() uint64              { return 3 }
func volatileRounds() int        { return 20 }

func volatileIntervals() []time.Duration { return []time.Duration{15 * time.Second} }

func changesToTry() []change { return []change{replacement()} }

func healthEpisodes() (seeds uint64, episodes int) { return 2, 4 }

func offsets() int { return 1 }

// marginSeeds draws one fault that leaves a margin, and four that must not.
func marginSeeds() []int { return []int{4, 5, 6, 9, 18} }
