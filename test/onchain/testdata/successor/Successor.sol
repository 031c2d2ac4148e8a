// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {GossipPrice} from "gossip-price/GossipPrice.sol";

/// A complete later release: a GossipPrice that also manages the feeds of an earlier one.
contract Successor is GossipPrice {
    GossipPrice public feedCreator;

    constructor(GossipPrice old, address[] memory signers, uint8 quorum, uint32 maxAge)
        GossipPrice(old.network(), signers, quorum, maxAge, old.owner())
    {
        feedCreator = old;
    }

    /// Copies the state of the pairs. Call it once, after `handOver` has frozen that state.
    /// @param wrong For each pair, the wrong rounds in the earlier contract's `Resumed` events.
    /// @param banned The keys in its `Banned` events. The call reverts if one is a signer here.
    function adopt(string[] calldata pairs, Span[][] calldata wrong, address[] calldata banned) external onlyOwner {
        require(feedCreator.successor() == address(this) && pairsWithFeeds.length == 0 && pauses == 0, "not now");
        pauses = feedCreator.pauses();
        for (uint256 i = 0; i < pairs.length; i++) {
            Pair storage p = pairOf[_hash(pairs[i])];
            (p.feed, p.paused, p.lastPause, p.cutoff) = feedCreator.pairOf(_hash(pairs[i]));
            for (uint256 j = 0; j < wrong[i].length; j++) {
                p.wrong.push(wrong[i][j]);
            }
            if (address(p.feed) != address(0)) pairsWithFeeds.push(_hash(pairs[i]));
        }
        for (uint256 i = 0; i < banned.length; i++) {
            _ban(banned[i]);
        }
        _save(terms());
    }
}
