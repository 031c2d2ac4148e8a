package dashboard

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/health"
)

const (
	// maxMatrix is the largest network for which the matrix and the ring are drawn. /v1/network has no limit.
	maxMatrix = 48
	// largeMatrix is the network size at which cells become too small for numbers and show only a color.
	largeMatrix = 11
	// mostShare is the lowest percentage of observations that a restart or a short hiccup can explain.
	mostShare = 75
)

// matrix shows observation delivery between every two nodes. Columns are senders and rows are receivers. Each
// percentage is relative to the sender's median receiver.
type matrix struct {
	Rows    []matrixRow
	Large   bool
	HasLoss bool // some receiver gets clearly fewer observations than the others
	Rounds  int  // longest window reported by any member, in rounds; 0 if none has reported yet
}

type matrixRow struct {
	Node  node
	Cells []cell
}

type cell struct {
	Text, Level, Title string
}

// places returns each member's position in the order of their labels. Members itself must keep its order, because
// members refer to each other by index.
func places(n *health.Network) []int {
	labels := make([]string, len(n.Members))
	order := make([]int, len(n.Members))
	for i := range n.Members {
		labels[i], order[i] = n.Names.Label(n.Members[i].Address), i
	}
	slices.SortStableFunc(order, func(a, b int) int { return roster.CompareLabels(labels[a], labels[b]) })
	place := make([]int, len(order))
	for position, i := range order {
		place[i] = position
	}
	return place
}

func newMatrix(n *health.Network) matrix {
	if len(n.Members) > maxMatrix {
		return matrix{}
	}
	place := places(n)
	rows := make([]matrixRow, len(n.Members))
	rounds := 0
	hasLoss := false
	for i := range n.Members {
		m := &n.Members[i]
		rows[place[i]] = matrixRow{Node: nodeOf(n, m.Address), Cells: make([]cell, len(n.Members))}
		rounds = max(rounds, m.Rounds)
	}
	for from := range rows {
		rates, best := n.Reception(from)
		for to := range rows {
			sender, receiver := rows[place[from]].Node, rows[place[to]].Node
			c := &rows[place[to]].Cells[place[from]]
			rate, known := rates[to]
			switch {
			case to == from:
				*c = cell{Level: "own"}
			case sender.OfflineStatus != "" || receiver.OfflineStatus != "": // the data is stale
				*c = cell{Text: "–", Level: "offline"}
			case known && best > 0:
				share := min(100, int(math.Round(100*rate/best)))
				title := fmt.Sprintf("%s received %d%% of %s's observations", receiver.Label, share, sender.Label)
				*c = cell{Text: strconv.Itoa(share), Level: level(share), Title: title}
				hasLoss = hasLoss || share < mostShare
			default:
				*c = cell{Level: "unknown"}
			}
		}
	}
	return matrix{Rows: rows, Large: len(rows) >= largeMatrix, HasLoss: hasLoss, Rounds: rounds}
}

// level returns the CSS class that colors a percentage.
func level(share int) string {
	switch {
	case share >= 95:
		return "full"
	case share >= mostShare:
		return "most"
	case share >= 40:
		return "half"
	}
	return "few"
}

const (
	ringSize   = 400 // width and height of the drawing
	ringRadius = 118 // radius of the circle of nodes
	nameRadius = 130 // radius of the circle of labels
	// With up to fewNodes nodes, labels are horizontal. With more, they are rotated to fit.
	fewNodes = 8
)

// ring is the connection graph, with the nodes arranged in a circle.
type ring struct {
	Box     string     // SVG viewBox
	Nodes   []ringNode // empty if the network is too large to draw
	Lines   string     // SVG path data for the connections
	Missing string     // SVG path data for connections that are reported missing
	Summary string
}

type ringNode struct {
	Node         node
	X, Y         int
	NameX, NameY int
	Rotation     int    // rotation of the label, in degrees
	Anchor       string // text-anchor
}

func newRing(n *health.Network) ring {
	r := ring{Box: fmt.Sprintf("0 0 %d %d", ringSize, ringSize), Summary: describeConnections(n)}
	if len(n.Members) > maxMatrix {
		return r
	}
	nodes := make([]ringNode, len(n.Members))
	var lines, missing strings.Builder
	place := places(n)
	for i := range nodes {
		nodes[place[i]] = newRingNode(n, i, place[i])
		for j := range i {
			from, to := &nodes[place[i]], &nodes[place[j]]
			line := fmt.Sprintf("M%d %dL%d %d", from.X, from.Y, to.X, to.Y)
			switch {
			case connected(n, i, j):
				lines.WriteString(line)
			case reportedDisconnected(n, j, i):
				missing.WriteString(line)
			}
		}
	}
	if len(nodes) <= fewNodes {
		r.Box = "20 50 360 300" // crop the margin that rotated labels would need
	}
	r.Nodes, r.Lines, r.Missing = nodes, lines.String(), missing.String()
	return r
}

// newRingNode puts member i at a position on the circle, counted clockwise from the top.
func newRingNode(n *health.Network, i, position int) ringNode {
	angle := 2 * math.Pi * float64(position) / float64(len(n.Members))
	sin, cos := math.Sincos(angle)
	place := func(radius float64) (x, y int) {
		return ringSize/2 + int(math.Round(radius*sin)), ringSize/2 - int(math.Round(radius*cos))
	}
	r := ringNode{Node: nodeOf(n, n.Members[i].Address), Anchor: "middle"}
	r.X, r.Y = place(ringRadius)
	r.NameX, r.NameY = place(nameRadius)
	degrees := int(math.Round(angle * 180 / math.Pi))
	few := len(n.Members) <= fewNodes
	switch {
	case few && cos > 0.01: // upper half
		r.NameX, r.NameY = r.X, r.Y-20
	case few:
		r.NameX, r.NameY = r.X, r.Y+20
	case sin >= 0: // right half
		r.Anchor, r.Rotation = "start", degrees-90
	default:
		r.Anchor, r.Rotation = "end", degrees-270
	}
	return r
}

func describeConnections(n *health.Network) string {
	connections := 0
	for i := range n.Members {
		for j := range i {
			if connected(n, i, j) {
				connections++
			}
		}
	}
	online := countOnline(n)
	possible := online * (online - 1) / 2
	switch {
	case possible == 0:
		return "No other members are online."
	case connections == possible:
		return fmt.Sprintf("All %d online members are connected to each other.", online)
	}
	return fmt.Sprintf("%d of %d possible connections between online members are up.", connections, possible)
}

// connected reports whether two members are both online and at least one reports a connection to the other.
func connected(n *health.Network, i, j int) bool {
	bothOnline := offlineStatus(&n.Members[i]) == "" && offlineStatus(&n.Members[j]) == ""
	return bothOnline && (reportsConnection(n, i, j) || reportsConnection(n, j, i))
}

func reportsConnection(n *health.Network, from, to int) bool {
	if n.Members[from].Address == n.Self && n.Members[to].Connected {
		return true
	}
	return slices.Contains(n.Members[from].ConnectedTo, to)
}

// reportedDisconnected reports whether n.Problems lists a missing connection between two members. first must
// be less than second.
func reportedDisconnected(n *health.Network, first, second int) bool {
	both := []signing.Address{n.Members[first].Address, n.Members[second].Address}
	return slices.ContainsFunc(n.Problems, func(p health.Problem) bool {
		return p.Kind == health.Disconnected && slices.Equal(p.Members, both)
	})
}
