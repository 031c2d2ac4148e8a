package roster_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/roster"
)

func memberLines(count int) (text string) {
	for n := range count {
		text += address(10+n).String() + "\n"
	}
	return text
}

func TestUnstatedQuorumIsThreeOnlyForSmallRosters(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		text                 string
		stated, quorum, safe int
	}{
		"four members":        {text: memberLines(4), quorum: 3},
		"one member replaced": {text: memberLines(3) + "<1> until=(2)\n<2> from=(2)", quorum: 3},
		"a quorum line":       {text: memberLines(7) + "quorum=4", quorum: 4},
		"a stated quorum":     {text: memberLines(7), stated: 3, quorum: 3},
		"five members":        {text: memberLines(5), safe: 4},
		"seven members":       {text: memberLines(7), safe: 5},
		"more than observe":   {text: memberLines(100), safe: 21},
		"a future fifth":      {text: memberLines(4) + "<1> from=(4)", safe: 4},
		"a former fifth":      {text: memberLines(4) + "<1> until=(1)", safe: 4},
	} {
		r, err := roster.Parse(strings.NewReader(expand(test.text)), test.stated)
		if test.safe == 0 && (err != nil || r.At(day(3)).Quorum != test.quorum) {
			t.Errorf("%s: got %v (error: %v), want a quorum of %d", name, r, err, test.quorum)
		}
		want := fmt.Sprintf("safe quorum is %d)", test.safe)
		if test.safe > 0 && (!errors.Is(err, roster.ErrNoQuorum) || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got the error %v, want ErrNoQuorum with %q", name, err, want)
		}
	}
}

func TestCheckOverrideRejectsOnlyAQuorumAboveAllLines(t *testing.T) {
	t.Parallel()
	for lines, isRejected := range map[string]bool{
		"":                            false,
		"quorum=3":                    true,
		"quorum=5":                    false,
		"quorum=4\nquorum=3 from=(2)": false,
		"quorum=2\nquorum=3 from=(2)": true,
	} {
		if err := parse(t, memberLines(5)+lines).CheckOverride(4); (err != nil) != isRejected {
			t.Errorf("%q: CheckOverride(4) = %v, want an error: %t", lines, err, isRejected)
		}
	}
}
