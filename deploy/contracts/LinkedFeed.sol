// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {ShortString} from "@openzeppelin/contracts/utils/ShortStrings.sol";

import {BaseFeed} from "./BaseFeed.sol";
import {IGossipPrice} from "./IGossipPrice.sol";

/// @dev What a LinkedFeed needs from the GossipPrice contract that creates it.
interface IFeedCreator {
    function lastFeedPair() external view returns (ShortString);
    function lastFeedDecimals() external view returns (uint8);
}

/// @title A feed that holds a copy of the latest price, which makes it cheaper to read
/// @notice Created by `GossipPrice.addFeed`. It returns exactly what a PriceFeed would.
/// @dev The copy is only a cache. Whenever it is empty or was written in the current block, the feed asks
/// `gossipPrice`, which alone decides what consumers may see.
contract LinkedFeed is BaseFeed {
    /// @dev From the lowest bit: the answer (128 bits, or 0 if the copy is empty), its round (40), its updatedAt
    /// (40), and the timestamp of the block that wrote it. The slot is never 0, so every write costs the same.
    uint256 private _copy;

    /// @dev A price divided by this is an answer.
    uint128 private immutable _unit;

    /// @notice Only the feed's GossipPrice contract can call this function.
    error NotTheGossipPrice();

    /// @dev The feed asks for its arguments, because they would change its address if they were part of the
    /// creation code. See Feeds.sol.
    constructor()
        BaseFeed(
            IGossipPrice(msg.sender),
            IFeedCreator(msg.sender).lastFeedPair(),
            IFeedCreator(msg.sender).lastFeedDecimals()
        )
    {
        unchecked {
            _unit = uint128(10 ** (18 - decimals)); // BaseFeed has checked the decimals
        }
    }

    /// @notice Replaces the copy. A price of 0 empties it.
    function hold(uint128 price, uint64 round, uint64 observedAt) external {
        if (msg.sender != address(gossipPrice)) revert NotTheGossipPrice();
        uint256 answer = price / _unit;
        uint256 updatedAt = uint40(observedAt / 1000);
        _copy = answer | uint256(uint40(round)) << 128 | updatedAt << 168 | block.timestamp << 208;
    }

    /// @inheritdoc BaseFeed
    function latestRoundData()
        public
        view
        override
        returns (uint80 id, int256 answer, uint256 startedAt, uint256 updatedAt, uint80 answeredInRound)
    {
        uint256 copy = _copy;
        if (!_isUsable(copy)) return super.latestRoundData();
        id = uint40(copy >> 128);
        return (id, _answerOf(copy), id, uint40(copy >> 168), id);
    }

    /// @inheritdoc BaseFeed
    function latestAnswer() public view override returns (int256 answer) {
        uint256 copy = _copy;
        if (!_isUsable(copy)) return super.latestAnswer();
        return _answerOf(copy);
    }

    function _isUsable(uint256 copy) private view returns (bool) {
        if (_answerOf(copy) == 0 || copy >> 208 == block.timestamp) return false;
        return true;
    }

    function _answerOf(uint256 copy) private pure returns (int256) {
        return int256(uint256(uint128(copy)));
    }
}
