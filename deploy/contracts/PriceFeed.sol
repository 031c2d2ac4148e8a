// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {ShortString, ShortStrings} from "@openzeppelin/contracts/utils/ShortStrings.sol";

import {IGossipPrice} from "./IGossipPrice.sol";

/// @notice What consumers of Chainlink's feeds call.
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

/// @title One pair of a GossipPrice, for contracts that know Chainlink's feeds
/// @notice Nobody can change it. Its prices come from, and its trust lies in, the GossipPrice that it names.
contract PriceFeed is AggregatorV3Interface {
    /// @notice Where the prices are.
    IGossipPrice public immutable gossipPrice;
    /// @notice How many decimals an answer has: 8 is usual for prices in dollars.
    uint8 public immutable decimals;
    /// @notice The version of the protocol.
    uint256 public constant version = 2;
    /// @notice Chainlink's ids have a phase above their 64th bit. These have none.
    uint16 public constant phaseId = 0;
    /// @notice The least answer. No price is ever raised to it.
    int192 public constant minAnswer = 1;
    /// @notice More than any answer. No price is ever lowered to it.
    int192 public constant maxAnswer = 2 ** 128;

    /// @dev Not a string, which would be in storage and cost each reader 2,100 gas more.
    ShortString private immutable _pair;
    /// @dev How many prices a new feed pays for. Anybody can raise that with GossipPrice.keep.
    uint16 private constant KEPT_PRICES = 64;
    /// @dev The longest name on each side of a pair's dash.
    uint256 private constant MAX_SYMBOL = 12;

    /// @notice No price of this round or before is kept, or the round is after the latest one.
    error NoDataPresent(uint80 roundId);
    /// @notice The price is too small for the decimals: it would be 0. Also, at deployment, more than 18.
    error TooFewDecimals();
    /// @notice The pair is not like ETH-USD: twice 1 to 12 capital letters or digits, with a dash between.
    error BadPair(string pair);
    /// @notice The address has no GossipPrice, or one of the first release, which keeps no past rounds.
    error NotAGossipPrice(address given);

    /// @param decimals_ At most 18.
    constructor(IGossipPrice gossipPrice_, string memory pair, uint8 decimals_) {
        if (decimals_ > 18) revert TooFewDecimals();
        if (!_isPair(bytes(pair))) revert BadPair(pair);
        if (!_isGossipPrice(address(gossipPrice_))) revert NotAGossipPrice(address(gossipPrice_));
        gossipPrice = gossipPrice_;
        _pair = ShortStrings.toShortString(pair);
        decimals = decimals_;
        gossipPrice_.keep(pair, KEPT_PRICES);
    }

    /// @notice Returns the pair, such as ETH-USD.
    function description() public view returns (string memory) {
        return ShortStrings.toString(_pair);
    }

    /// @notice Returns the newest price that was stored before this block, however old it is.
    /// Reverts with NoPrice if there is none.
    /// @return id When the round began, in unix seconds. It grows but for a revoke; most are never used.
    /// @return answer The price times 10^decimals, rounded down; never 0.
    /// @return startedAt The same as id.
    /// @return updatedAt When the members saw the price, in unix seconds; never later than the block.
    /// @return answeredInRound The same as id.
    function latestRoundData()
        external
        view
        returns (uint80 id, int256 answer, uint256 startedAt, uint256 updatedAt, uint80 answeredInRound)
    {
        (bool found, IGossipPrice.Entry memory entry) = gossipPrice.tryLatest(description());
        if (!found) revert IGossipPrice.NoPrice(description());
        return _roundData(entry);
    }

    /// @notice Returns the price of a round or, if that round was not stored, of the last one before, with
    /// its own id. So id - 1 gives the previous price, and a unix time gives the price of that time.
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

    /// @notice Returns the answer of latestRoundData, or 0 if there is no price: Aave then asks its fallback.
    /// The caller does not see how old the price is.
    function latestAnswer() external view returns (int256 answer) {
        return _answer(_latest());
    }

    /// @notice Returns the id of latestRoundData, or 0 if there is no price.
    function latestRound() external view returns (uint256) {
        return _latest().round;
    }

    /// @notice Returns updatedAt of latestRoundData, or 0 if there is no price.
    function latestTimestamp() external view returns (uint256) {
        return _latest().observedAt / 1000;
    }

    /// @notice Returns the answer of getRoundData, or 0 if there is no price.
    function getAnswer(uint256 roundId) external view returns (int256) {
        return _answer(_past(roundId));
    }

    /// @notice Returns updatedAt of getRoundData, or 0 if there is no price.
    function getTimestamp(uint256 roundId) external view returns (uint256) {
        return _past(roundId).observedAt / 1000;
    }

    /// @notice Returns this feed, for consumers that ask the aggregator for minAnswer and maxAnswer.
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

    /// @dev An address without code answers each call, but with nothing.
    function _isGossipPrice(address given) private view returns (bool) {
        (bool answered, bytes memory terms) = given.staticcall(abi.encodeCall(IGossipPrice.terms, ()));
        if (!answered || terms.length == 0) return false;
        return true;
    }

    function _isPair(bytes memory pair) private pure returns (bool) {
        uint256 dash = _symbolLength(pair, 0);
        if (dash == 0 || dash == pair.length || pair[dash] != "-") return false;
        uint256 quote = _symbolLength(pair, dash + 1);
        if (quote == 0 || dash + 1 + quote < pair.length) return false;
        return true;
    }

    /// @dev Counts the capital letters and digits from a place on, up to MAX_SYMBOL.
    function _symbolLength(bytes memory text, uint256 start) private pure returns (uint256 length) {
        for (; length < MAX_SYMBOL && start + length < text.length; length++) {
            bytes1 c = text[start + length];
            bool letter = c >= "A" && c <= "Z";
            bool digit = c >= "0" && c <= "9";
            if (!letter && !digit) return length;
        }
    }
}
