// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";

import {IGossipPrice} from "./IGossipPrice.sol";

/// @title The stored prices of one pair
/// @dev A ring: a new price writes over the oldest one, which costs 17,100 gas less than an empty slot.
library History {
    struct Ring {
        Head head;
        mapping(uint256 index => IGossipPrice.Entry) entries;
    }

    /// @dev One slot. It repeats the times of the newest entry, so that update need not load that.
    struct Head {
        uint40 round;
        uint48 observedAt;
        uint40 storedAt; // the time of the block that stored the newest entry
        uint32 epoch; // the entries count only while this is the contract's epoch
        uint16 newest; // an index
        uint16 count; // of entries
        uint16 size; // of the ring
        uint16 reserved; // how many slots are paid for: the size from the ring's next end on
    }

    /// @dev One entry for readers, and one for a price of this block.
    uint16 private constant LEAST_SIZE = 2;

    /// @dev Returns the head of a ring, without the entries of earlier epochs.
    function loadHead(Ring storage ring, uint32 epoch) internal view returns (Head memory head) {
        head = ring.head;
        if (head.epoch != epoch) {
            head.epoch = epoch;
            head.round = 0;
            head.observedAt = 0;
            head.storedAt = 0;
            head.count = 0;
        }
    }

    /// @dev An entry is newer if its round is later and it was not observed earlier.
    function isOlderThan(Head memory head, IGossipPrice.Entry memory entry) internal pure returns (bool) {
        if (entry.round <= head.round) return false;
        if (entry.observedAt < head.observedAt) return false;
        return true;
    }

    /// @dev Stores the newest entry. Its times are cut to 40 and 48 bits, so the caller must revert if they
    /// are after the block.
    function add(Ring storage ring, Head memory head, IGossipPrice.Entry memory entry) internal {
        // latest and tryRound don't show an entry of this block yet, so a newer one may replace it. If that
        // were refused, anybody could keep the newest price out by pushing an older round in each block.
        if (head.storedAt != block.timestamp) _advance(ring, head);
        head.round = uint40(entry.round);
        head.observedAt = uint48(entry.observedAt);
        head.storedAt = uint40(block.timestamp);
        ring.head = head;
        ring.entries[head.newest] = entry;
    }

    /// @dev Makes room for so many entries.
    function grow(Ring storage ring, uint16 size) internal {
        Head memory head = ring.head;
        _reserve(ring, head, size);
        ring.head = head;
    }

    /// @dev Returns the newest entry, also if it is of this block, or zeros.
    function newestEntry(Ring storage ring, Head memory head)
        internal
        view
        returns (IGossipPrice.Entry memory entry)
    {
        if (head.count > 0) return _entry(ring, head, 0);
    }

    /// @dev Returns the newest entry of an earlier block, or zeros.
    function latestEntry(Ring storage ring, Head memory head)
        internal
        view
        returns (IGossipPrice.Entry memory entry)
    {
        uint256 age = _pendingCount(head);
        if (age < head.count) return _entry(ring, head, age);
    }

    /// @dev Returns the last entry up to a round. Zeros if it is gone, or the round is after the latest one.
    function entryOf(Ring storage ring, Head memory head, uint256 round)
        internal
        view
        returns (IGossipPrice.Entry memory entry)
    {
        if (round > latestEntry(ring, head).round) return entry;
        uint256 low = _pendingCount(head);
        uint256 high = head.count;
        while (low < high) {
            // A binary search that begins near the newest entry: most callers want the one before it.
            uint256 middle = Math.min((low + high) / 2, 2 * low + 1);
            if (_entry(ring, head, middle).round > round) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        if (low < head.count) return _entry(ring, head, low);
    }

    /// @dev Returns how many entries readers don't see yet: a price counts from the next block on.
    function _pendingCount(Head memory head) private view returns (uint256) {
        if (head.storedAt == block.timestamp) return 1;
        return 0;
    }

    /// @dev Returns an entry by its age: 0 is the newest one.
    function _entry(Ring storage ring, Head memory head, uint256 age)
        private
        view
        returns (IGossipPrice.Entry memory)
    {
        return ring.entries[(uint256(head.newest) + head.size - age) % head.size];
    }

    /// @dev Moves the head to the slot of the next entry.
    function _advance(Ring storage ring, Head memory head) private {
        unchecked {
            head.newest++;
            // Grow only at the end: elsewhere the new slots would lie between entries.
            if (head.newest >= head.size) {
                _reserve(ring, head, LEAST_SIZE);
                head.size = head.reserved;
                head.newest %= head.size;
            }
            if (head.count < head.size) head.count++;
        }
    }

    /// @dev Writes to empty slots ahead of time. They are no entries until count includes them.
    function _reserve(Ring storage ring, Head memory head, uint16 slots) private {
        for (; head.reserved < slots; head.reserved++) {
            ring.entries[head.reserved].price = 1;
        }
    }
}
