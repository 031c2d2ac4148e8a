package rows

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// provenNames are the columns that verification needs.
var provenNames = []string{
	"id", "network", "pair", "price", "round_time", "observed_time", "first_signer", "sign_data", "proof",
}

var signedTimes = []string{"round_time", "observed_time"}

// checkNames refuses columns of which a reader could take the wrong one.
func checkNames(names []string) error {
	seen := map[string]bool{}
	for _, name := range names {
		if strings.ContainsFunc(name, isUnusual) {
			return fmt.Errorf("the column %+.40q has unusual characters and may look like another: rename it", name)
		}
		name = apparentName(name)
		if seen[name] && name != "" {
			return fmt.Errorf("a column is there twice: remove one %.40q", name)
		}
		seen[name] = true
	}
	return nil
}

func isUnusual(c rune) bool { return c > unicode.MaxLatin1 || !unicode.IsPrint(c) }

// apparentName returns price for Price, 'price' and price.1, as pandas calls a second column of that name.
func apparentName(name string) string {
	name = strings.ToLower(name)
	stem, _, _ := strings.Cut(name, ".")
	stem = strings.Trim(stem, ` "'`)
	if slices.Contains(provenNames, stem) {
		return stem
	}
	return name
}
