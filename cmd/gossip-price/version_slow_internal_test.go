//go:build slow

package main

import "testing"

func TestBinaryAndImageVersionsAgreeAtEachStep(t *testing.T) {
	t.Parallel()
	checkOneVersion(t, true)
}
