package contracts

import (
	"context"
	"math/big"
	"time"

	"github.com/ethereum/go-ethereum/accounts/abi/bind/v2"
	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/consensus/signing"
)

// FeedDecimals returns the number of decimals in the answers of any Chainlink-compatible feed.
func FeedDecimals(ctx context.Context, chain bind.ContractCaller, feed signing.Address) (int, error) {
	var decimals uint8
	err := (&viewer{chain, common.Address(feed), priceFeedABI()}).call(ctx, nil, &decimals, "decimals")
	return int(decimals), err
}

// FeedAnswer calls such a feed's latestRoundData, as a consumer does.
func FeedAnswer(ctx context.Context, chain bind.ContractCaller, feed signing.Address) (*big.Int, time.Time, error) {
	var data struct {
		ID                                            *big.Int `abi:"id"`
		Answer, StartedAt, UpdatedAt, AnsweredInRound *big.Int
	}
	if err := (&viewer{chain, common.Address(feed), priceFeedABI()}).call(ctx, nil, &data, "latestRoundData"); err != nil {
		return nil, time.Time{}, err
	}
	return data.Answer, time.Unix(data.UpdatedAt.Int64(), 0).UTC(), nil
}
