// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {ShortString, ShortStrings} from "@openzeppelin/contracts/utils/ShortStrings.sol";

import {BaseFeed, HISTORY_SIZE} from "./BaseFeed.sol";
import {IGossipPrice} from "./IGossipPrice.sol";

/// @title An unlinked feed, which anyone can deploy
/// @notice Reads every price from `gossipPrice`, so it adds nothing to the cost of an update, but is more
/// expensive to read than a LinkedFeed.
contract PriceFeed is BaseFeed {
    /// @dev The maximum length of each symbol in a pair.
    uint256 private constant MAX_SYMBOL = 12;

    /// @notice The address is not a GossipPrice contract.
    error NotAGossipPrice(address given);

    /// @notice Creates a feed, and extends the pair's history in the GossipPrice contract to 64 prices.
    /// @param gossipPrice_ The GossipPrice contract to read from.
    /// @param pair The pair's name, such as "ETH-USD".
    /// @param decimals_ The number of decimals in an answer, at most 18.
    constructor(IGossipPrice gossipPrice_, string memory pair, uint8 decimals_)
        BaseFeed(gossipPrice_, _checkedPair(pair), decimals_)
    {
        if (!_isGossipPrice(address(gossipPrice_))) revert NotAGossipPrice(address(gossipPrice_));
        gossipPrice_.keep(pair, HISTORY_SIZE);
    }

    /// @dev A call to an address without code succeeds with no return data, so the length must be checked too.
    function _isGossipPrice(address given) private view returns (bool) {
        (bool ok, bytes memory terms) = given.staticcall(abi.encodeCall(IGossipPrice.terms, ()));
        if (!ok || terms.length == 0) return false;
        return true;
    }

    function _checkedPair(string memory pair) private pure returns (ShortString) {
        if (!_isPair(bytes(pair))) revert IGossipPrice.BadPair(pair);
        return ShortStrings.toShortString(pair);
    }

    function _isPair(bytes memory pair) private pure returns (bool) {
        uint256 dash = _symbolLength(pair, 0);
        if (dash == 0 || dash == pair.length || pair[dash] != "-") return false;
        uint256 quote = _symbolLength(pair, dash + 1);
        if (quote == 0 || dash + 1 + quote < pair.length) return false;
        return true;
    }

    /// @dev Counts consecutive uppercase letters and digits from index `start`, up to MAX_SYMBOL.
    function _symbolLength(bytes memory text, uint256 start) private pure returns (uint256 length) {
        for (; length < MAX_SYMBOL && start + length < text.length; length++) {
            bytes1 c = text[start + length];
            bool letter = c >= "A" && c <= "Z";
            bool digit = c >= "0" && c <= "9";
            if (!letter && !digit) return length;
        }
    }
}
