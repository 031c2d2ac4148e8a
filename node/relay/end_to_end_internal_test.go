package relay

import (
	"log/slog"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// Four nodes with the default settings sign a price and store it, and a relay pushes the stored row. At the end,
// simulation.Run verifies every row in the database.
func TestPriceOfFourNodesReachesDatabaseAndContract(t *testing.T) { //nolint:paralleltest // see simulation.Run
	const usd = "3280.25"
	m := newFeeMarket(t, gwei)
	simulation.Run(t, 4, func(n *simulation.Network) {
		n.Settings.Network, n.Log = "test", slog.LevelError
		n.Feed = func(int, consensus.Round, price.Pair) string { return usd }
		m.open(n.T, ethereumBlock)
		maxAge := uint32((n.Settings.FetchPriceInterval + time.Minute).Seconds())
		_, err := m.contract.Transact(m.owner, "configure", n.Settings.Signers, uint8(3), maxAge)
		m.check(err)

		n.StartAll()
		m.wait(2 * time.Minute)
		rows := n.Rows()
		if len(rows) != 1 || rows[0].Price.String() != usd {
			n.T.Fatalf("the database has the rows %+v, want one at %s", rows, usd)
		}

		m.start().give(rows[0]) // a socket between the relay and the node would stop virtual time
		m.wait(3 * ethereumBlock)
		m.expect("after the relay got the row", usd, 1)
	})
}
