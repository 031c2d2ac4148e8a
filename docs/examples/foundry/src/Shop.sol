// SPDX-License-Identifier: MIT
pragma solidity ^0.8.4;

import {IGossipPrice} from "gossip-price/IGossipPrice.sol";

error StalePrice();

/// Reads the price through IGossipPrice.
contract Shop {
    IGossipPrice private immutable ORACLE;

    constructor(IGossipPrice oracle) {
        ORACLE = oracle;
    }

    /// Converts wei to US dollars with 18 decimals.
    function toUsd(uint256 amount) external view returns (uint256) {
        // price has 18 decimals; observedAt is in Unix milliseconds.
        (uint256 price,, uint256 observedAt) = ORACLE.latest("ETH-USD");
        // forge-lint: disable-next-line(block-timestamp)
        if (block.timestamp - observedAt / 1000 > 2 hours) revert StalePrice();
        return amount * price / 1e18;
    }
}

/// The part of Chainlink's AggregatorV3Interface that FeedShop uses.
interface IFeed {
    function decimals() external view returns (uint8);
    function latestRoundData() external view returns (uint80, int256 answer, uint256, uint256 updatedAt, uint80);
}

/// Reads the price from a Chainlink-compatible feed.
contract FeedShop {
    IFeed private immutable FEED;

    constructor(IFeed feed) {
        FEED = feed;
    }

    /// Converts wei to US dollars with 18 decimals.
    function toUsd(uint256 amount) external view returns (uint256) {
        (, int256 answer,, uint256 updatedAt,) = FEED.latestRoundData();
        // forge-lint: disable-next-line(block-timestamp)
        if (block.timestamp - updatedAt > 2 hours) revert StalePrice();
        // A PriceFeed's answer is always positive.
        // forge-lint: disable-next-line(unsafe-typecast)
        return amount * uint256(answer) / 10 ** FEED.decimals();
    }
}
