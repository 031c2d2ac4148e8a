//go:build slow

package main

import "testing"

func TestOneVersionOfEachBuild(t *testing.T) {
	t.Parallel()
	checkOneVersion(t, true)
}
