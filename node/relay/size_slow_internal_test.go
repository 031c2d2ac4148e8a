//go:build slow

package relay

const manyPairs = 1000
