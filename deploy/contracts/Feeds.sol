// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {Create2} from "@openzeppelin/contracts/utils/Create2.sol";
import {ShortString, ShortStrings} from "@openzeppelin/contracts/utils/ShortStrings.sol";

import {IGossipPrice} from "./IGossipPrice.sol";
import {IFeedCreator, LinkedFeed} from "./LinkedFeed.sol";

/// @title The feeds that a GossipPrice contract has created
/// @dev Feeds are numbered from 1. A feed's address follows from its number, which fits in its pair's head, so
/// an update doesn't have to load the address from storage.
abstract contract Feeds is IFeedCreator {
    /// @dev Keeps `revoke`, which writes to every feed, well within Ethereum's gas limit for a transaction.
    uint256 private constant MAX_FEEDS = 1000;

    bytes32 private immutable _codeHash = keccak256(type(LinkedFeed).creationCode);

    /// @dev The arguments of the newest feed, which its constructor reads.
    ShortString public lastFeedPair;
    uint8 public lastFeedDecimals;
    uint16 private _count;

    function _createFeed(string calldata pair, uint8 decimals) internal returns (uint16 number) {
        number = ++_count;
        if (number > MAX_FEEDS) revert IGossipPrice.BadSettings();
        lastFeedPair = ShortStrings.toShortString(pair);
        lastFeedDecimals = decimals;
        new LinkedFeed{salt: bytes32(uint256(number))}();
    }

    function _feed(uint256 number) internal view returns (LinkedFeed) {
        return LinkedFeed(Create2.computeAddress(bytes32(number), _codeHash));
    }

    /// @dev Copies a price to a feed, unless `number` is 0.
    function _copyTo(uint256 number, IGossipPrice.Entry memory entry) internal {
        if (number != 0) _feed(number).hold(entry.price, entry.round, entry.observedAt);
    }

    /// @dev Empties a feed's copy, unless `number` is 0.
    function _emptyFeed(uint256 number) internal {
        _copyTo(number, IGossipPrice.Entry(0, 0, 0));
    }

    function _emptyAllFeeds() internal {
        for (uint256 number = _count; number > 0; number--) {
            _emptyFeed(number);
        }
    }
}
