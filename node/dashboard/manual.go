package dashboard

import (
	"strings"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
)

// manualPage is the data of the template api.html.
type manualPage struct {
	frame
	Routes []api.RouteDoc
}

// newManualPage describes the API. Its examples ask for a pair.
func newManualPage(pair price.Pair, f frame) *manualPage {
	routes := api.Manual()
	for i := range routes {
		routes[i].Example = strings.ReplaceAll(routes[i].Example, "{pair}", string(pair))
	}
	f.Title = "HTTP API · gossip-price"
	return &manualPage{frame: f, Routes: routes}
}
