// SPDX-License-Identifier: MIT
pragma solidity ^0.8.4;

/// @title The prices of one gossip-price network
/// @notice All that a consumer needs: copy this file. Anybody may bring prices. They count if a quorum of the
/// network's members signed them. docs/integrate.md says what a consumer must check itself.
interface IGossipPrice {
    /// @notice The price of a pair such as ETH-USD, times 10^18.
    struct Price {
        string pair;
        uint128 price;
    }

    /// @notice A compact signature (EIP-2098): vs is s, with the y parity in its highest bit.
    struct Signature {
        bytes32 r;
        bytes32 vs;
    }

    /// @notice Prices of one round, and what proves them.
    /// @param round When the round began, in unix seconds.
    /// @param observedAt When the members saw the prices, in unix milliseconds.
    /// @param proposer Who proposed the prices.
    /// @param prices Some or all pairs of the round, in its order.
    /// @param proof With flags, OpenZeppelin's multiproof from the prices to the root that was signed.
    /// @param signatures Ascending by signer.
    struct Report {
        uint64 round;
        uint64 observedAt;
        address proposer;
        Price[] prices;
        bytes32[] proof;
        bool[] flags;
        Signature[] signatures;
    }

    /// @notice A price and its times.
    /// @param price The price times 10^18.
    /// @param round When its round began, in unix seconds.
    /// @param observedAt When the members saw it, in unix milliseconds; never later than the block.
    struct Entry {
        uint128 price;
        uint64 round;
        uint64 observedAt;
    }

    /// @notice Whose signatures count from a round on, and how many are needed.
    /// @param from A time in unix seconds. The term is for rounds that begin then or later.
    /// @param signers Ascending.
    struct Term {
        uint64 from;
        uint8 quorum;
        address[] signers;
    }

    /// @notice A price was stored. It counts from the next block on, unless this block brings a newer one.
    /// @param pair The name, filled up with zeros: bytes32("ETH-USD").
    event PriceStored(bytes32 indexed pair, uint256 price, uint256 round, uint256 observedAt);
    /// @notice The members, the quorum and the greatest age of a price were set, for all rounds.
    event Configured(address[] signers, uint8 quorum, uint32 maxAge);
    /// @notice The members and the quorum were set for the rounds from a time on.
    event Scheduled(address[] signers, uint8 quorum, uint64 from);
    /// @notice All prices of all pairs were dropped, because some may be forged.
    event Revoked();

    /// @notice A setting is outside the bounds that configure and schedule name.
    error BadSettings();
    /// @notice The round or the observation is later than this block. Try again with a later block.
    error OfTheFuture();
    /// @notice The prices were observed longer ago than maxAge, or their term ended longer ago than that.
    error TooOld();
    /// @notice The report has fewer signatures than the quorum.
    error TooFewSignatures();
    /// @notice A signature is of nobody in the roster, or out of order, or the signers signed something else.
    error NotASigner(address signer);
    /// @notice No price of the report is newer than the stored one of its pair.
    error NothingNew();
    /// @notice No price of the pair is known.
    error NoPrice(string pair);
    /// @notice The report has a price of 0, which no honest member signs.
    error ZeroPrice();

    /// @notice Returns the newest price that was stored before this block, however old it is.
    /// Reverts with NoPrice if there is none.
    /// @return price The price times 10^18.
    /// @return round When its round began, in unix seconds.
    /// @return observedAt When the members saw it, in unix milliseconds; never later than the block.
    function latest(string calldata pair)
        external
        view
        returns (uint256 price, uint256 round, uint256 observedAt);

    /// @notice Returns the same as latest, but does not revert.
    function tryLatest(string calldata pair) external view returns (bool found, Entry memory entry);

    /// @notice Returns the stored price of a round or, if that round was not stored, of the last one before.
    /// @param round A time in unix seconds.
    /// @return found False if that price is not kept any more. Also false for a time after the round of
    /// latest, because a later price could change the answer.
    function tryRound(string calldata pair, uint256 round)
        external
        view
        returns (bool found, Entry memory entry);

    /// @notice Checks a price in the transaction that uses it, and stores nothing. The caller chooses among
    /// the prices of the last maxAge seconds. If update would not store the price, read returns the stored
    /// one, also one of this block.
    /// @param pair The pair that the caller wants. The signatures must be for it, whatever the report says.
    /// @param report Has the price of this pair alone.
    function read(string calldata pair, Report calldata report)
        external
        view
        returns (uint256 price, uint256 round, uint256 observedAt);

    /// @notice Does what read does for several pairs, with one check of the signatures.
    /// @param pairs In any order. Reverts with NoPrice if the report lacks one.
    /// @return entries One for each of pairs. Their rounds differ if a stored price is newer than the report.
    function readMany(string[] calldata pairs, Report calldata report)
        external
        view
        returns (Entry[] memory entries);

    /// @notice Stores the prices of a report that are newer than the stored ones, in round and observation.
    /// Reverts with NothingNew if there is none.
    function update(Report calldata report) external;

    /// @notice Makes room for so many prices of a pair, counting one of this block; at first there is room
    /// for 2. The new room is used once the present one is full. The caller pays for the storage, about
    /// 22,400 gas a price, so that update costs the same as before.
    function keep(string calldata pair, uint16 prices) external;

    /// @notice For relays and monitors: returns what update compares a report with; zeros for no price.
    /// That may be a price of this block, so never trade at it.
    function newest(string[] calldata pairs) external view returns (Entry[] memory entries);

    /// @notice Returns the name of the network, its GP_NETWORK.
    function network() external view returns (string memory);

    /// @notice Returns the members and the quorum for a round that begins with this block, and maxAge.
    function settings() external view returns (address[] memory signers, uint8 quorum, uint32 maxAge);

    /// @notice Returns all terms, the earliest first. Each lasts until the next one begins.
    function terms() external view returns (Term[] memory);
}
