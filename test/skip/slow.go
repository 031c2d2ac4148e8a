//go:build slow

package skip

// isSlow reports whether the tests were built with the tag slow.
const isSlow = true
