// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";

import {IGossipPrice} from "./IGossipPrice.sol";

/// @title Price history for one pair
/// @dev A ring buffer. Each new price overwrites the oldest one, which costs 17,100 gas less than writing to
/// an empty slot.
library History {
    struct Ring {
        Head head;
        mapping(uint256 index => IGossipPrice.Entry) entries;
    }

    /// @dev Fits in one storage slot. It duplicates the newest entry's timestamps so that `update` doesn't
    /// have to load that entry.
    struct Head {
        uint40 round;
        uint48 observedAt;
        uint40 storedAt; // timestamp of the block that stored the newest entry
        uint32 epoch; // the entries are valid only while this matches the contract's epoch
        uint16 newest; // index of the newest entry
        uint16 count; // number of valid entries
        uint16 size; // current capacity
        uint16 reserved; // number of prepaid slots; becomes the capacity at the next wrap
    }

    /// @dev One entry for consumers to read, and one for a price stored in the current block.
    uint16 private constant MIN_SIZE = 2;

    /// @dev Loads a ring's head. A ring from an earlier epoch is treated as empty. Unless it is from before
    /// `signersEpoch`, it keeps its observedAt, so that no older price can follow the cleared one.
    function loadHead(Ring storage ring, uint32 epoch, uint32 signersEpoch)
        internal
        view
        returns (Head memory head)
    {
        head = ring.head;
        if (head.epoch != epoch) {
            if (head.epoch < signersEpoch) head.observedAt = 0;
            head.epoch = epoch;
            head.round = 0;
            head.storedAt = 0;
            head.count = 0;
        }
    }

    /// @dev Returns true if `entry` is from a later round than the newest entry, and was not observed earlier.
    function isOlderThan(Head memory head, IGossipPrice.Entry memory entry) internal pure returns (bool) {
        if (entry.round <= head.round) return false;
        if (entry.observedAt < head.observedAt) return false;
        return true;
    }

    /// @dev Stores `entry` as the newest one. The head truncates its timestamps to 40 and 48 bits, so the
    /// caller must revert if they are later than the block.
    function add(Ring storage ring, Head memory head, IGossipPrice.Entry memory entry) internal {
        // An entry from the current block is not yet visible to latest and tryRound, so a newer one can
        // replace it. Otherwise an attacker could block the newest price by pushing an older round in every block.
        if (head.storedAt != block.timestamp) _advance(ring, head);
        head.round = uint40(entry.round);
        head.observedAt = uint48(entry.observedAt);
        head.storedAt = uint40(block.timestamp);
        ring.head = head;
        ring.entries[head.newest] = entry;
    }

    /// @dev Reserves storage for a total of `size` entries.
    function grow(Ring storage ring, uint16 size) internal {
        Head memory head = ring.head;
        _reserve(ring, head, size);
        ring.head = head;
    }

    /// @dev Returns the newest entry, even if it was stored in the current block, or zeros if there is none.
    function newestEntry(Ring storage ring, Head memory head)
        internal
        view
        returns (IGossipPrice.Entry memory entry)
    {
        if (head.count > 0) return _entry(ring, head, 0);
    }

    /// @dev Returns the newest entry stored before the current block, or zeros if there is none.
    function latestEntry(Ring storage ring, Head memory head)
        internal
        view
        returns (IGossipPrice.Entry memory entry)
    {
        uint256 age = _pendingCount(head);
        if (age < head.count) return _entry(ring, head, age);
    }

    /// @dev Returns the last entry at or before `round`. Returns zeros if the ring has no such entry, or if
    /// `round` is after the latest visible entry.
    function entryOf(Ring storage ring, Head memory head, uint256 round)
        internal
        view
        returns (IGossipPrice.Entry memory entry)
    {
        if (round > latestEntry(ring, head).round) return entry;
        uint256 low = _pendingCount(head);
        uint256 high = head.count;
        while (low < high) {
            // Binary search, biased toward recent entries because most callers want the previous price.
            uint256 middle = Math.min((low + high) / 2, 2 * low + 1);
            if (_entry(ring, head, middle).round > round) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        if (low < head.count) return _entry(ring, head, low);
    }

    /// @dev Returns the number of entries (0 or 1) that stay hidden from consumers until the next block.
    function _pendingCount(Head memory head) private view returns (uint256) {
        if (head.storedAt == block.timestamp) return 1;
        return 0;
    }

    /// @dev Returns an entry by age, where 0 is the newest.
    function _entry(Ring storage ring, Head memory head, uint256 age)
        private
        view
        returns (IGossipPrice.Entry memory)
    {
        return ring.entries[(uint256(head.newest) + head.size - age) % head.size];
    }

    /// @dev Advances the head to the slot for the next entry.
    function _advance(Ring storage ring, Head memory head) private {
        unchecked {
            head.newest++;
            // Grow only when the ring wraps. At any other point, the new slots would sit between entries.
            if (head.newest >= head.size) {
                _reserve(ring, head, MIN_SIZE);
                head.size = head.reserved;
                head.newest %= head.size;
            }
            if (head.count < head.size) head.count++;
        }
    }

    /// @dev Prepays for slots by writing a nonzero placeholder. Placeholders lie outside `count`, so they are
    /// never read as entries.
    function _reserve(Ring storage ring, Head memory head, uint16 slots) private {
        for (; head.reserved < slots; head.reserved++) {
            ring.entries[head.reserved].price = 1;
        }
    }
}
