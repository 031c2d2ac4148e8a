//go:build slow

package contracts_test

const (
	planSeeds    = 40
	historySeeds = 8
)
