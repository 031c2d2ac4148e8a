// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";

import {Head, COUNT, EPOCH, NEWEST, OBSERVED_AT, PAUSED, RESERVED, ROUND, SIZE, STORED_AT} from "./Head.sol";
import {IGossipPrice} from "./IGossipPrice.sol";

/// @title Price history for one pair
/// @dev A ring buffer. Each new price overwrites the oldest one, which costs 17,100 gas less than writing to
/// an empty slot.
library History {
    struct Ring {
        Head head;
        mapping(uint256 index => uint256 packed) entries;
        uint256 resumedAt; // timestamp of the block that last resumed the pair, or 0
    }

    /// @dev One entry for consumers to read, and one for a price stored in the current block.
    uint256 private constant MIN_SIZE = 2;

    /// @dev Loads a ring's head. A ring from an earlier epoch is treated as empty. Unless it is from before
    /// `signersEpoch`, it keeps its observedAt, so that no older price can follow the cleared one. It always
    /// keeps the limit that `resume` set.
    function loadHead(Ring storage ring, uint256 epoch, uint256 signersEpoch) internal view returns (Head head) {
        head = ring.head;
        if (head.get(EPOCH) != epoch) {
            if (head.get(EPOCH) < signersEpoch) head = head.set(OBSERVED_AT, _justAfter(ring.resumedAt));
            head = head.set(EPOCH, epoch).set(ROUND, 0).set(STORED_AT, 0).set(COUNT, 0);
        }
    }

    function isPaused(Head head) internal pure returns (bool) {
        return head.get(PAUSED) == 1;
    }

    /// @dev Returns true if `entry` is from a later round than the newest entry, and was not observed earlier.
    function isOlderThan(Head head, IGossipPrice.Entry memory entry) internal pure returns (bool) {
        if (entry.round <= head.get(ROUND)) return false;
        if (entry.observedAt < head.get(OBSERVED_AT)) return false;
        return true;
    }

    /// @dev Stores `entry` as the newest one. The head truncates its timestamps to 40 and 48 bits, so the
    /// caller must revert if they are later than the block.
    function add(Ring storage ring, Head head, IGossipPrice.Entry memory entry) internal {
        // An entry from the current block is not yet visible to latest and tryRound, so a newer one can
        // replace it. Otherwise an attacker could block the newest price by pushing an older round in every block.
        if (head.get(STORED_AT) != block.timestamp) head = _advance(ring, head);
        ring.head = head.set(ROUND, entry.round).set(OBSERVED_AT, entry.observedAt).set(STORED_AT, block.timestamp);
        ring.entries[head.get(NEWEST)] = _pack(entry);
    }

    /// @dev Reserves storage for a total of `size` entries.
    function grow(Ring storage ring, uint16 size) internal {
        ring.head = _reserve(ring, ring.head, size);
    }

    /// @dev Ends a pause, drops all entries, and accepts only prices that are observed after the current block.
    function resume(Ring storage ring, Head head) internal {
        ring.head = head.set(PAUSED, 0).set(COUNT, 0).set(OBSERVED_AT, _justAfter(block.timestamp));
        ring.resumedAt = block.timestamp;
    }

    /// @dev Returns the newest entry, even if it was stored in the current block or the pair is paused, or zeros
    /// if there is none.
    function newestEntry(Ring storage ring, Head head) internal view returns (IGossipPrice.Entry memory) {
        return _entry(ring, head, 0);
    }

    /// @dev Returns the newest entry stored before the current block, or zeros if there is none or the pair is
    /// paused.
    function latestEntry(Ring storage ring, Head head) internal view returns (IGossipPrice.Entry memory entry) {
        if (!isPaused(head)) return _entry(ring, head, _pendingCount(head));
    }

    /// @dev Returns the last entry at or before `round`. Returns zeros if the ring has no such entry, or if
    /// `round` is after the latest visible entry.
    function entryOf(Ring storage ring, Head head, uint256 round)
        internal
        view
        returns (IGossipPrice.Entry memory entry)
    {
        if (round > latestEntry(ring, head).round) return entry;
        uint256 low = _pendingCount(head);
        uint256 high = head.get(COUNT);
        while (low < high) {
            // Binary search, biased toward recent entries because most callers want the previous price.
            uint256 middle = Math.min((low + high) / 2, 2 * low + 1);
            if (_entry(ring, head, middle).round > round) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        return _entry(ring, head, low);
    }

    /// @dev Returns the first millisecond after the given second.
    function _justAfter(uint256 timestamp) private pure returns (uint256) {
        return (timestamp + 1) * 1000;
    }

    /// @dev Returns the number of entries (0 or 1) that stay hidden from consumers until the next block.
    function _pendingCount(Head head) private view returns (uint256) {
        if (head.get(STORED_AT) == block.timestamp) return 1;
        return 0;
    }

    /// @dev Returns an entry by age, where 0 is the newest, or zeros if the ring has none that old.
    function _entry(Ring storage ring, Head head, uint256 age) private view returns (IGossipPrice.Entry memory entry) {
        if (age >= head.get(COUNT)) return entry;
        uint256 size = head.get(SIZE);
        uint256 packed = ring.entries[(head.get(NEWEST) + size - age) % size];
        entry.price = uint128(packed);
        entry.round = uint64(packed >> 128);
        entry.observedAt = uint64(packed >> 192);
    }

    /// @dev The compiler would store the struct with two writes.
    function _pack(IGossipPrice.Entry memory entry) private pure returns (uint256) {
        return uint256(entry.price) | uint256(entry.round) << 128 | uint256(entry.observedAt) << 192;
    }

    /// @dev Advances the head to the slot for the next entry.
    function _advance(Ring storage ring, Head head) private returns (Head) {
        unchecked {
            uint256 newest = head.get(NEWEST) + 1;
            // Grow only when the ring wraps. At any other point, the new slots would sit between entries.
            if (newest >= head.get(SIZE)) {
                head = _reserve(ring, head, MIN_SIZE);
                head = head.set(SIZE, head.get(RESERVED));
                newest %= head.get(SIZE);
            }
            if (head.get(COUNT) < head.get(SIZE)) head = head.set(COUNT, head.get(COUNT) + 1);
            return head.set(NEWEST, newest);
        }
    }

    /// @dev Prepays for slots by writing a nonzero placeholder. Placeholders lie outside COUNT, so they are
    /// never read as entries.
    function _reserve(Ring storage ring, Head head, uint256 slots) private returns (Head) {
        uint256 reserved = head.get(RESERVED);
        for (; reserved < slots; reserved++) {
            ring.entries[reserved] = 1;
        }
        return head.set(RESERVED, reserved);
    }
}
