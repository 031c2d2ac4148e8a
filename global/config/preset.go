package config

import "fmt"

// Preset returns the settings for a kind of network, as NAME=VALUE lines. They are meant to be copied into a new
// network's files, so that a later version's preset doesn't change a running network.
//
// The only preset is "onchain", which keeps a contract's prices current through a crash. The empty name has no
// settings.
func Preset(name string) ([]string, error) {
	switch name {
	case "":
		return nil, nil
	case "onchain":
		return []string{
			// Each has a bulk call. The direct ones also price USDT, and it takes five of them to outvote two wrong ones.
			"GP_SOURCES=kraken,bitstamp,cryptocom,bitfinex,coinbase,binance:USDT,okx:USDT",
			"GP_PRICERULE=median",
			// In "bench.sh crises", with flaky exchanges and a node down, a median tolerance of 40% only just meets the
			// target for gaps, and a quorum tolerance of 15% misses the target for lost rounds.
			"GP_MEDIANTOLERANCE=45%",
			"GP_QUORUMTOLERANCE=20%",
			"GP_FETCHPRICEINTERVAL=15s",
			"GP_SETTLEPERIOD=5s",
			"GP_FLUSHINTERVAL=5s",
		}, nil
	}
	return nil, fmt.Errorf("unknown preset %q: want onchain", name)
}
