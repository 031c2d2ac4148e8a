// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {IGossipPrice} from "gossip-price/IGossipPrice.sol";

/// The documented rules for one pair, applied to a plain list of prices. It never reads from the real contracts.
contract Model {
    struct Stored {
        IGossipPrice.Entry entry;
        uint256 storedAt;
    }

    bool public paused;

    Stored[] private prices; // since the last revoke or resume
    uint256 private lastRound;
    uint256 private lastObservedAt;
    uint256 private resumedAt;
    uint256 private revokedAt;

    /// Stores a validly signed price if it is new, and returns whether it was.
    function offer(IGossipPrice.Entry calldata entry) external returns (bool) {
        if (entry.round <= lastRound || !isRecent(entry)) return false;
        if (prices.length > 0 && prices[prices.length - 1].storedAt == block.timestamp) prices.pop();
        prices.push(Stored({entry: entry, storedAt: block.timestamp}));
        (lastRound, lastObservedAt) = (entry.round, entry.observedAt);
        return true;
    }

    function pause() external {
        paused = true;
    }

    function resume() external {
        delete prices;
        paused = false;
        resumedAt = block.timestamp;
    }

    function revoke(bool newSigners) external {
        delete prices;
        revokedAt = block.timestamp;
        lastRound = 0;
        if (newSigners) lastObservedAt = 0;
    }

    /// Returns the only price that a consumer may get for this time, or zeros if there is none.
    function visibleAt(uint256 round) public view returns (IGossipPrice.Entry memory none) {
        if (paused) return none;
        for (uint256 i = prices.length; i > 0; i--) {
            Stored storage stored = prices[i - 1];
            if (stored.storedAt < block.timestamp && stored.entry.round <= round) return stored.entry;
        }
    }

    function latest() external view returns (IGossipPrice.Entry memory) {
        return visibleAt(block.timestamp);
    }

    /// Returns whether `read` may return `result` for a report with the validly signed price `signed`.
    function allowsRead(IGossipPrice.Entry calldata signed, IGossipPrice.Entry calldata result)
        external
        view
        returns (bool)
    {
        if (paused) return false;
        if (prices.length > 0 && isSame(result, prices[prices.length - 1].entry)) return true;
        return isSame(result, signed) && isRecent(signed);
    }

    /// Returns whether `verify` must accept a validly signed price.
    function allowsVerify(IGossipPrice.Entry calldata signed) external view returns (bool) {
        uint256 clearedAt = resumedAt > revokedAt ? resumedAt : revokedAt;
        return !paused && signed.round > clearedAt && signed.observedAt / 1000 > clearedAt;
    }

    function isRecent(IGossipPrice.Entry calldata entry) private view returns (bool) {
        return entry.observedAt >= lastObservedAt && entry.observedAt / 1000 > resumedAt;
    }

    function isSame(IGossipPrice.Entry memory a, IGossipPrice.Entry memory b) private pure returns (bool) {
        return a.price == b.price && a.round == b.round && a.observedAt == b.observedAt;
    }
}
