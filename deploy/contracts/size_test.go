//go:build !slow

package contracts_test

// The number of seeds of the randomized tests. The build tag slow runs more.
const (
	planSeeds    = 10
	historySeeds = 2
)
