package config_test

import (
	"errors"
	"fmt"

	"github.com/gossip-price/gossip-price/global/config"
)

func ExampleParse() {
	cfg, err := config.Parse(map[string]string{"GP_PAIRS": "ETH-USD,BTC-USD", "GP_FETCHPRICEINTERVAL": "15s"})
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(cfg.Pairs, cfg.FetchPriceInterval, cfg.MinimumSignerCount)

	_, err = config.Parse(map[string]string{"GP_PRICERULE": "mean"})
	fmt.Println(errors.Is(err, config.ErrInvalid))
	// Output:
	// [BTC-USD ETH-USD] 15s 3
	// true
}
