// SPDX-License-Identifier: MIT
pragma solidity ^0.8.4;

import {IGossipPrice} from "./IGossipPrice.sol";

/// @title Mock of GossipPrice for testing consumers
/// @notice Anyone can set any price, so never use this contract outside tests. The real PriceFeed works on top
/// of it.
/// @dev Reads return the same values and errors as GossipPrice, and the history is just as short (see `keep`).
/// The differences are:
/// - A price is readable immediately, not from the next block.
/// - `setPrice` accepts a price of any age, and discards stored prices that are not older.
/// - `read`, `readMany`, `verify` and `update` need signed reports, so they revert.
/// - Anyone can call `pause` and `resume`, and there are no other owner functions, so no pair has a linked feed.
/// - `network`, `settings` and `terms` return placeholders.
/// - Gas costs differ.
contract MockGossipPrice is IGossipPrice {
    struct Ring {
        mapping(uint256 => Entry) entries; // those from `first` to `end - 1` are retained
        uint256 first;
        uint256 end;
        uint256 slot; // position in the real ring buffer, which determines when `keep` takes effect
        uint256 size;
        uint256 reserved;
        bool paused;
        uint64 resumedAt;
    }

    string private constant UNSUPPORTED = "MockGossipPrice: signed reports are not supported";

    mapping(string => Ring) private _rings;

    /// @notice Sets a price, with 18 decimals, whose round and observation time are the block's timestamp.
    function setPrice(string calldata pair, uint128 price) external {
        setPrice(pair, price, uint64(block.timestamp), uint64(block.timestamp * 1000));
    }

    /// @notice Sets the latest price. Reverts if it is 0, if the pair's name is invalid, if a timestamp is later than
    /// the block, or if `observedAt` appears to be in seconds.
    /// @param pair The pair's name, such as "ETH-USD".
    /// @param price The price, with 18 decimals.
    /// @param round The round's start time, in Unix seconds. It is also the feed's round ID.
    /// @param observedAt When the price was observed, in Unix milliseconds.
    function setPrice(string calldata pair, uint128 price, uint64 round, uint64 observedAt) public {
        require(_isPair(bytes(pair)), "MockGossipPrice: write the pair like ETH-USD");
        require(round > 0, "MockGossipPrice: round is 0");
        if (price == 0) revert ZeroPrice();
        // forge-lint: disable-next-line(block-timestamp)
        if (round > block.timestamp || observedAt / 1000 > block.timestamp) revert OfTheFuture();
        // Dividing by 100 rather than 1000 catches seconds, but still allows an observation older than its round.
        require(observedAt / 100 >= round, "MockGossipPrice: pass observedAt in milliseconds");
        Ring storage ring = _rings[pair];
        for (; ring.end > ring.first; ring.end--) {
            Entry storage last = ring.entries[ring.end - 1];
            if (last.round < round && last.observedAt <= observedAt) break;
        }
        if (++ring.slot >= ring.size) {
            ring.size = ring.reserved > 2 ? ring.reserved : 2;
            ring.slot %= ring.size;
        }
        ring.entries[ring.end++] = Entry({price: price, round: round, observedAt: observedAt});
        if (ring.end - ring.first > ring.size) ring.first++;
        // Solidity 0.8.4 can't convert bytes to bytes32.
        emit PriceStored(abi.decode(abi.encodePacked(pair, bytes32(0)), (bytes32)), price, round, observedAt);
    }

    /// @notice Removes a pair's price and history, as the real contract's `revoke` does for all pairs.
    function clearPrice(string calldata pair) external {
        _rings[pair].first = _rings[pair].end;
    }

    /// @notice Hides a pair's prices from consumers.
    function pause(string calldata pair) external {
        _rings[pair].paused = true;
    }

    /// @notice Ends a pause, and removes the pair's price and history.
    function resume(string calldata pair) external {
        Ring storage ring = _rings[pair];
        if (!ring.paused) revert NotPaused();
        ring.paused = false;
        ring.resumedAt = uint64(block.timestamp);
        ring.first = ring.end;
    }

    function keep(string calldata pair, uint16 prices) external override {
        if (prices > _rings[pair].reserved) _rings[pair].reserved = prices;
    }

    function latest(string calldata pair) external view override returns (uint256, uint256, uint256) {
        (bool found, Entry memory entry) = tryLatest(pair);
        if (!found) revert NoPrice(pair);
        return (entry.price, entry.round, entry.observedAt);
    }

    function tryLatest(string calldata pair) public view override returns (bool found, Entry memory entry) {
        if (!_rings[pair].paused) entry = _newest(pair);
        found = entry.round > 0;
    }

    function tryRound(string calldata pair, uint256 round) external view override returns (bool, Entry memory none) {
        Ring storage ring = _rings[pair];
        if (ring.paused) return (false, none);
        for (uint256 i = ring.end; i > ring.first && round <= ring.entries[ring.end - 1].round; i--) {
            if (ring.entries[i - 1].round <= round) return (true, ring.entries[i - 1]);
        }
        return (false, none);
    }

    function newest(string[] calldata pairs) external view override returns (Entry[] memory entries) {
        entries = new Entry[](pairs.length);
        for (uint256 i = 0; i < pairs.length; i++) {
            entries[i] = _newest(pairs[i]);
        }
    }

    function status(string[] calldata pairs) external view override returns (Status[] memory statuses) {
        statuses = new Status[](pairs.length);
        for (uint256 i = 0; i < pairs.length; i++) {
            Ring storage ring = _rings[pairs[i]];
            statuses[i] =
                Status({newest: _newest(pairs[i]), paused: ring.paused, resumedAt: ring.resumedAt, feed: address(0)});
        }
    }

    function paused(string calldata pair) external view override returns (bool) {
        return _rings[pair].paused;
    }

    function feedOf(string calldata) external pure override returns (address) {
        return address(0);
    }

    function read(string calldata, Report calldata) external pure override returns (uint256, uint256, uint256) {
        revert(UNSUPPORTED);
    }

    function readMany(string[] calldata, Report calldata) external pure override returns (Entry[] memory) {
        revert(UNSUPPORTED);
    }

    function verify(string calldata, Report calldata) external pure override returns (uint256, uint256, uint256) {
        revert(UNSUPPORTED);
    }

    function update(Report calldata) external pure override {
        revert(UNSUPPORTED);
    }

    function network() external pure override returns (string memory) {
        return "mock";
    }

    /// @notice Returns no signers, and the default maxAge for 10-minute rounds.
    function settings() external pure override returns (address[] memory, uint8, uint32) {
        return (new address[](0), 0, 11 minutes);
    }

    function terms() external pure override returns (Term[] memory) {
        return new Term[](0);
    }

    function _newest(string calldata pair) private view returns (Entry memory entry) {
        Ring storage ring = _rings[pair];
        if (ring.end > ring.first) return ring.entries[ring.end - 1];
    }

    /// @dev A pair is two symbols of 1 to 12 uppercase letters or digits, joined by a dash, as in PriceFeed.
    function _isPair(bytes calldata pair) private pure returns (bool) {
        (uint256 dashes, uint256 length) = (0, 0);
        for (uint256 i = 0; i < pair.length; i++) {
            bytes1 c = pair[i];
            if (c == "-" && length > 0) (dashes, length) = (dashes + 1, 0);
            else if (++length > 12 || !((c >= "A" && c <= "Z") || (c >= "0" && c <= "9"))) return false;
        }
        return dashes == 1 && length > 0;
    }
}
