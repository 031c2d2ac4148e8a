package dashboard

import (
	"fmt"
	"math"
	"strconv"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/members"
)

const (
	// maxMatrix bounds the nodes of the matrix and of the ring. /v1/network has all.
	maxMatrix = 48
	// largeMatrix is the number of nodes at which cells get too small for figures, and show only colours.
	largeMatrix = 11
)

// matrix is how much of each node's observations reached each node.
type matrix struct {
	Nodes  []node
	Rows   []matrixRow
	Large  bool
	Rounds int // the most rounds that a figure covers; 0: no member has reported yet
}

type matrixRow struct {
	Node  node
	Cells []cell
}

type cell struct {
	Text, Level, Title string
}

func newMatrix(n *members.Network) matrix {
	if len(n.Members) > maxMatrix {
		return matrix{}
	}
	nodes := make([]node, len(n.Members))
	rows := make([]matrixRow, len(n.Members))
	rounds := 0
	for i := range n.Members {
		m := &n.Members[i]
		nodes[i] = nodeOf(n, m.Address)
		rows[i] = matrixRow{Node: nodes[i], Cells: make([]cell, len(n.Members))}
		rounds = max(rounds, m.Rounds)
	}
	for from, sender := range nodes {
		rates, best := n.Reception(from)
		for to, receiver := range nodes {
			rate, known := rates[to]
			switch {
			case to == from:
				rows[to].Cells[from] = cell{Level: "own"}
			case sender.Absence != "" || receiver.Absence != "": // its figures are old
				rows[to].Cells[from] = cell{Text: "–", Level: "offline"}
			case known && best > 0:
				share := min(100, int(math.Round(100*rate/best)))
				rows[to].Cells[from] = newCell(sender.Address, receiver.Address, share)
			default:
				rows[to].Cells[from] = cell{Level: "unknown"}
			}
		}
	}
	return matrix{Nodes: nodes, Rows: rows, Large: len(nodes) >= largeMatrix, Rounds: rounds}
}

// newCell shows the share of a sender's observations that reached a receiver, in percent.
func newCell(sender, receiver signing.Address, share int) cell {
	return cell{
		Text:  strconv.Itoa(share),
		Level: level(share),
		Title: fmt.Sprintf("%s got %d %% of %s's prices", receiver.Short(), share, sender.Short()),
	}
}

// level names the colour of a share in percent.
func level(share int) string {
	switch {
	case share >= 95:
		return "full"
	case share >= 75:
		return "most"
	case share >= 40:
		return "half"
	}
	return "few"
}
