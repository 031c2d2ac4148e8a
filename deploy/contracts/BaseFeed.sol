// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {ShortString, ShortStrings} from "@openzeppelin/contracts/utils/ShortStrings.sol";

import {IGossipPrice} from "./IGossipPrice.sol";

/// @dev The history length that creating a feed pays for. Anyone can extend it with GossipPrice.keep.
uint16 constant HISTORY_SIZE = 64;

/// @notice Chainlink's price feed interface.
interface AggregatorV3Interface {
    function decimals() external view returns (uint8);
    function description() external view returns (string memory);
    function version() external view returns (uint256);
    function getRoundData(uint80 roundId)
        external
        view
        returns (uint80 id, int256 answer, uint256 startedAt, uint256 updatedAt, uint80 answeredInRound);
    function latestRoundData()
        external
        view
        returns (uint80 id, int256 answer, uint256 startedAt, uint256 updatedAt, uint80 answeredInRound);
}

/// @title Chainlink-compatible feed for one pair of a GossipPrice contract
/// @notice The feed is immutable and has no owner. Its prices come from `gossipPrice`, so it is exactly as
/// trustworthy as that contract.
/// @dev Round IDs are Unix timestamps, so they are not consecutive.
abstract contract BaseFeed is AggregatorV3Interface {
    /// @notice The GossipPrice contract that supplies the prices.
    IGossipPrice public immutable gossipPrice;
    /// @notice The number of decimals in an answer. USD feeds usually have 8.
    uint8 public immutable decimals;
    /// @notice The gossip-price protocol version.
    uint256 public constant version = 2;
    /// @notice Always 0. Unlike Chainlink's round IDs, this feed's have no phase in their upper bits.
    uint16 public constant phaseId = 0;
    /// @notice The lower bound of an answer, for compatibility. Prices are never clamped to it.
    int192 public constant minAnswer = 1;
    /// @notice An upper bound above any possible answer, for compatibility. Prices are never clamped to it.
    int192 public constant maxAnswer = 2 ** 128;

    /// @dev A regular string would live in storage and cost 2,100 more gas per read.
    ShortString private immutable _pair;

    /// @notice The round is older than the stored history, or newer than the latest round.
    error NoDataPresent(uint80 roundId);
    /// @notice The price would round down to 0 with this feed's decimals. The constructor also reverts with
    /// this error if `decimals_` is above 18.
    error TooFewDecimals();

    constructor(IGossipPrice gossipPrice_, ShortString pair, uint8 decimals_) {
        if (decimals_ > 18) revert TooFewDecimals();
        gossipPrice = gossipPrice_;
        _pair = pair;
        decimals = decimals_;
    }

    /// @notice Returns the pair's name, such as "ETH-USD".
    function description() public view returns (string memory) {
        return ShortStrings.toString(_pair);
    }

    /// @notice Returns the newest price stored before the current block. Reverts with `NoPrice` if there is none,
    /// or if the pair is paused.
    /// @dev The price can be arbitrarily old: check `updatedAt`.
    /// @return id The round's start time, in Unix seconds. It never decreases, except after a `revoke`.
    /// @return answer The price, with `decimals` decimals, rounded down. Never 0.
    /// @return startedAt Same as `id`.
    /// @return updatedAt When the members observed the price, in Unix seconds. Never later than the block.
    /// @return answeredInRound Same as `id`.
    function latestRoundData()
        public
        view
        virtual
        returns (uint80 id, int256 answer, uint256 startedAt, uint256 updatedAt, uint80 answeredInRound)
    {
        (bool found, IGossipPrice.Entry memory entry) = gossipPrice.tryLatest(description());
        if (!found) revert IGossipPrice.NoPrice(description());
        return _roundData(entry);
    }

    /// @notice Returns the last stored price whose round started at or before `roundId`, in the same format
    /// as `latestRoundData`. Reverts with `NoDataPresent` if `roundId` is outside the stored history, or with
    /// `NoPrice` if the pair is paused or has no price at all.
    /// @dev The returned `id` is that price's own round, which may be lower than `roundId`.
    /// @param roundId Any time, in Unix seconds. Pass `id - 1` to get the price before round `id`.
    function getRoundData(uint80 roundId)
        external
        view
        returns (uint80 id, int256 answer, uint256 startedAt, uint256 updatedAt, uint80 answeredInRound)
    {
        (bool found, IGossipPrice.Entry memory entry) = gossipPrice.tryRound(description(), roundId);
        if (found) return _roundData(entry);
        if (_latest().round == 0) revert IGossipPrice.NoPrice(description());
        revert NoDataPresent(roundId);
    }

    /// @notice Returns the `answer` of `latestRoundData`, or 0 if there is no price, which makes Aave use its
    /// fallback oracle.
    /// @dev Prefer `latestRoundData`: this function doesn't reveal whether the price is stale.
    function latestAnswer() public view virtual returns (int256 answer) {
        return _answer(_latest());
    }

    /// @notice Returns the `id` of `latestRoundData`, or 0 if there is no price.
    function latestRound() external view returns (uint256) {
        return _latest().round;
    }

    /// @notice Returns the `updatedAt` of `latestRoundData`, or 0 if there is no price.
    function latestTimestamp() external view returns (uint256) {
        return _latest().observedAt / 1000;
    }

    /// @notice Returns the `answer` of `getRoundData`, or 0 if there is no price.
    function getAnswer(uint256 roundId) external view returns (int256) {
        return _answer(_past(roundId));
    }

    /// @notice Returns the `updatedAt` of `getRoundData`, or 0 if there is no price.
    function getTimestamp(uint256 roundId) external view returns (uint256) {
        return _past(roundId).observedAt / 1000;
    }

    /// @notice Returns this feed's own address, for consumers that read `minAnswer` and `maxAnswer` through a
    /// Chainlink proxy's aggregator.
    function aggregator() external view returns (address) {
        return address(this);
    }

    function _latest() private view returns (IGossipPrice.Entry memory entry) {
        (, entry) = gossipPrice.tryLatest(description());
    }

    function _past(uint256 roundId) private view returns (IGossipPrice.Entry memory entry) {
        (, entry) = gossipPrice.tryRound(description(), roundId);
    }

    function _roundData(IGossipPrice.Entry memory entry)
        private
        view
        returns (uint80, int256, uint256, uint256, uint80)
    {
        return (entry.round, _answer(entry), entry.round, entry.observedAt / 1000, entry.round);
    }

    function _answer(IGossipPrice.Entry memory entry) private view returns (int256 answer) {
        if (entry.round == 0) return 0;
        answer = int256(entry.price / uint256(10) ** (18 - decimals));
        if (answer == 0) revert TooFewDecimals();
    }
}
