package roster_test

import (
	"fmt"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
)

// Look up the members of a round before and after node5 replaces node1.
func ExampleRoster_At() {
	const file = `quorum=3
0x7E5F4552091A69125d5DfCb7b8C2659029395Bdf until=2026-12-24T12:00:00Z  # node1
0x91C57F34a4f6C45127bdD511ff4bEc9ee6dEA0CE                             # node2
0x9A475dbe1c6d2b2431dA28aBc2e0a0BE146D2007                             # node3
0xB1f061E9F239251CF65E20413d78620d66dB53c5                             # node4
0xD36cECE2a88965E1Ea7A998D9bB1D561f4E72e3D from=2026-12-24T12:00:00Z   # node5
`
	members, err := roster.Parse(strings.NewReader(file), 3)
	if err != nil {
		fmt.Println(err)
		return
	}
	for _, day := range []int{23, 25} {
		term := members.At(time.Date(2026, time.December, day, 0, 0, 0, 0, time.UTC))
		var names []string
		for _, address := range term.Members {
			names = append(names, members.NameOf(address))
		}
		fmt.Println(term.Quorum, "of", names)
	}
	// Output:
	// 3 of [node1 node2 node3 node4]
	// 3 of [node2 node3 node4 node5]
}
