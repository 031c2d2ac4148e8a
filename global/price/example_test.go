package price_test

import (
	"fmt"
	"math/big"

	"github.com/gossip-price/gossip-price/global/price"
)

func Example() {
	before, _ := price.Parse("3280.25")
	after, _ := price.Parse("3300")
	fmt.Println(after.Fixed(2), before.PercentChange(after, 2)+"%")
	fmt.Println("within 0.5%:", after.Within(before, 5_000))
	// Output:
	// 3300.00 0.60%
	// within 0.5%: false
}

// Convert a price to an integer with 18 decimals, as a contract stores it.
func ExamplePrice_Word() {
	p, _ := price.Parse("3280.25")
	word := p.Word()
	fmt.Println(new(big.Int).SetBytes(word[:]))
	// Output: 3280250000000000000000
}
