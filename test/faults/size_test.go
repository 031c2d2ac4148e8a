//go:build !slow

package faults_test

import "time"

// What follows is small enough for every run of the tests. size_slow_test.go has the whole.

func sizes() []size    { return []size{{4, 1}} }
func sharing() []int   { return []int{4} }
func seeds() uint64    { return 3 }
func nightRounds() int { return 20 }

func nights() []time.Duration { return []time.Duration{15 * time.Second} }

func changesToTry() []change { return []change{replacement()} }

func healthEpisodes() (seeds uint64, episodes int) { return 2, 4 }

func offsets() int { return 1 }
