package feeds

import (
	"fmt"
	"strings"
)

// datedFunctions are the well-known functions that return a stored price, with the positions of that price and its time.
// The block's time says nothing about such a price's age.
var datedFunctions = map[string]struct{ price, time int }{
	"latestRoundData": {1, 3}, "getRoundData": {1, 3}, // Chainlink
	"getPriceUnsafe": {0, 3}, "getEmaPriceUnsafe": {0, 3}, // Pyth
	"readWithAge": {0, 1}, "tryReadWithAge": {1, 2}, // Chronicle
}

// checkDated checks that a contract source reads the time of a stored price.
func (p *parser) checkDated(call value, r Reading) {
	if !call.isSet() {
		return
	}
	function, _, _ := strings.Cut(call.node.Value, "(")
	at, isDated := datedFunctions[function]
	pricePath, timePath := fmt.Sprintf("$[%d]", at.price), fmt.Sprintf("$[%d]", at.time)
	switch {
	case function == "latestAnswer":
		p.failf(call, "latestAnswer doesn't say how old its answer is: call latestRoundData() instead")
	case isDated && (r.Bid != pricePath || r.Time != timePath):
		p.failf(call, `%s returns its price at any age: set 'price: "%s"' and 'time: "%s"', `+
			"and a max_age just above the feed's heartbeat, such as 65m", function, pricePath, timePath)
	}
}
