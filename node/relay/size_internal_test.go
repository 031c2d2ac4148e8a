//go:build !slow

package relay

// manyPairs need several transactions. The build tag slow uses the documented limit.
const manyPairs = 300
