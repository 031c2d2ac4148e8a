// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

/// @dev The state of one pair, packed into one storage slot. A struct with the same fields would cost each price
/// about 1,500 more gas to load and store.
type Head is uint256;

/// @dev A field of a Head: its mask times 256, plus its offset in bits.
type Field is uint256;

using {get, set} for Head global;

uint256 constant BITS_1 = 0x1 * 256;
uint256 constant BITS_16 = 0xffff * 256;
uint256 constant BITS_32 = 0xffffffff * 256;
uint256 constant BITS_40 = 0xffffffffff * 256;
uint256 constant BITS_48 = 0xffffffffffff * 256;

// The newest entry's timestamps are duplicated here, so that `update` doesn't have to load that entry.
Field constant ROUND = Field.wrap(BITS_40 | 0);
Field constant OBSERVED_AT = Field.wrap(BITS_48 | 40);
Field constant STORED_AT = Field.wrap(BITS_40 | 88); // timestamp of the block that stored the newest entry
Field constant EPOCH = Field.wrap(BITS_32 | 128); // the entries are valid only while this is the contract's epoch
Field constant NEWEST = Field.wrap(BITS_16 | 160); // index of the newest entry
Field constant COUNT = Field.wrap(BITS_16 | 176); // number of valid entries
Field constant SIZE = Field.wrap(BITS_16 | 192); // current capacity
Field constant RESERVED = Field.wrap(BITS_16 | 208); // number of prepaid slots; the capacity after the next wrap
Field constant FEED = Field.wrap(BITS_16 | 224); // number of the linked feed, or 0
Field constant PAUSED = Field.wrap(BITS_1 | 240); // if 1, entries are still added, but hidden from consumers

function get(Head head, Field field) pure returns (uint256) {
    (uint256 mask, uint8 offset) = (Field.unwrap(field) >> 8, uint8(Field.unwrap(field)));
    return (Head.unwrap(head) >> offset) & mask;
}

/// @dev Truncates `value` to the field's width.
function set(Head head, Field field, uint256 value) pure returns (Head) {
    (uint256 mask, uint8 offset) = (Field.unwrap(field) >> 8, uint8(Field.unwrap(field)));
    uint256 others = Head.unwrap(head) & ~(mask << offset);
    return Head.wrap(others | ((value & mask) << offset));
}
