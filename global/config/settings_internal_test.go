package config

import (
	"slices"
	"testing"
)

func TestCommonGuessesSuggestExistingSettings(t *testing.T) {
	t.Parallel()
	known := knownNames()
	for guess, setting := range commonGuesses {
		if got := suggestName("GP_"+guess, known); got != setting || !slices.Contains(known, got) {
			t.Errorf("suggestion for GP_%s is %q, want the existing setting %s", guess, got, setting)
		}
	}
}
