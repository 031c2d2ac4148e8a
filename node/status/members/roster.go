package members

import (
	"fmt"
	"strings"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

// RosterSentences returns a human-readable description of the next change, and a notice if this node has left
// the network. It returns nil if neither applies.
func (n *Network) RosterSentences() (list []string) {
	r, names := n.Roster, n.Names
	if !r.Left.IsZero() {
		list = append(list, "This node left the network at "+global.RFC3339(r.Left.Time)+". You can stop it.")
	}
	c := r.Next
	if c == nil {
		return list
	}
	list = append(list, fmt.Sprintf("From %s, the quorum is %d of %d.",
		global.RFC3339(c.Round.Time), c.Quorum, c.Members))
	list = appendNames(list, names, "Joining", c.Joining)
	list = appendNames(list, names, "Leaving", c.Leaving)
	list = appendNames(list, names, "Missing this change", c.Unaware)
	list = appendNames(list, names, "Not heard from", c.Unheard)
	if len(c.Unaware)+len(c.Unheard) == 0 {
		list = append(list, "All members have this change.")
	}
	return list
}

// maxNames limits the addresses listed in one sentence.
const maxNames = 16

// appendNames appends a sentence that lists addresses, if there are any.
func appendNames(sentences []string, names roster.Names, title string, addresses []signing.Address) []string {
	if len(addresses) == 0 {
		return sentences
	}
	var labels []string
	for _, a := range addresses[:min(len(addresses), maxNames)] {
		labels = append(labels, names.Label(a))
	}
	if more := len(addresses) - maxNames; more > 0 {
		labels = append(labels, fmt.Sprintf("and %d more", more))
	}
	return append(sentences, title+": "+strings.Join(labels, ", ")+".")
}
