// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {Ownable, Ownable2Step} from "@openzeppelin/contracts/access/Ownable2Step.sol";
import {Hashes} from "@openzeppelin/contracts/utils/cryptography/Hashes.sol";
import {MerkleProof} from "@openzeppelin/contracts/utils/cryptography/MerkleProof.sol";
import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";

import {HISTORY_SIZE} from "./BaseFeed.sol";
import {Feeds} from "./Feeds.sol";
import {Head, FEED, OBSERVED_AT, PAUSED} from "./Head.sol";
import {History} from "./History.sol";
import {IGossipPrice} from "./IGossipPrice.sol";
import {Terms} from "./Terms.sol";

/// @title On-chain price oracle for one gossip-price network
/// @notice Verifies and stores prices signed by a quorum of the network's members. IGossipPrice documents the
/// functions that anyone can call. The owner manages the signers with `configure`, `schedule` and `revoke`, and
/// the pairs with `addFeed`, `pause`, `resume` and `setGuardian`.
/// @dev docs/internals/protocol.md specifies the EIP-712 messages that members sign.
contract GossipPrice is IGossipPrice, Ownable2Step, Feeds {
    using History for History.Ring;
    using History for Head;
    using Terms for Term;
    using Terms for Term[];

    /// @dev The domain deliberately has no chain ID, so that one signed price is valid on every chain.
    bytes32 private constant DOMAIN = keccak256("EIP712Domain(string name,string version,bytes32 salt)");
    bytes32 private constant PRICE =
        keccak256("Price(string pair,uint256 price,uint64 round,uint64 observedAt,address proposer)");
    bytes32 private constant PRICES = keccak256("Prices(bytes32 root)");

    /// @dev Leaves a margin above the largest GP_HEARTBEAT, which is 24 hours.
    uint256 private constant MAX_MAX_AGE = 25 hours;
    /// @dev A date further away than this is probably a mistake, such as milliseconds instead of seconds.
    uint256 private constant MAX_NOTICE = 366 days;
    /// @dev One bit for each ASCII character that a pair's name can have: 26 letters from "A", 10 digits, and "-".
    uint256 private constant PAIR_CHARACTERS = (2 ** 26 - 1) << 0x41 | (2 ** 10 - 1) << 0x30 | 1 << 0x2d;

    /// @inheritdoc IGossipPrice
    string public network;
    bytes32 private immutable _domain;

    // These four variables share a storage slot.
    address private _terms;
    uint32 private _maxAge;
    uint32 private _epoch; // incremented by revoke, which invalidates all stored prices
    uint32 private _signersEpoch; // the last epoch that invalidated all earlier reports too

    /// @notice The account that can pause a pair, besides the owner. Zero means that there is none.
    address public guardian;
    uint64 private _revokedAt; // timestamp of the block of the last revoke, or 0

    mapping(bytes32 pairHash => History.Ring) private _rings;

    /// @dev Never thrown. It is part of the ABI so that programs that name it still compile.
    error ERC5267ExtensionsNotSupported();

    /// @param network_ The network's name (its GP_NETWORK). It cannot be changed later.
    /// @param signers See `configure`.
    /// @param quorum See `configure`.
    /// @param maxAge See `configure`.
    /// @param owner The account that can change the signers and quorum. Use a multisig or a timelock.
    constructor(string memory network_, address[] memory signers, uint8 quorum, uint32 maxAge, address owner)
        Ownable(owner)
    {
        network = network_;
        bytes32 salt = keccak256(bytes(network_));
        _domain = keccak256(abi.encode(DOMAIN, keccak256("gossip-price"), keccak256("2"), salt));
        _configure(signers, quorum, maxAge);
    }

    /// @notice Immediately sets the signers and quorum for all rounds, and sets maxAge. Cancels any scheduled
    /// changes, and keeps the stored prices.
    /// @param signers The members' addresses, in ascending order.
    /// @param quorum The number of signatures required: at least two thirds of the signers, and at most 31.
    /// @param maxAge The maximum age of a submitted report, in seconds, from 1 second to 25 hours. Use one
    /// round plus a minute, or GP_HEARTBEAT plus a minute if the nodes set GP_DEVIATIONTHRESHOLD.
    function configure(address[] calldata signers, uint8 quorum, uint32 maxAge) external onlyOwner {
        _configure(signers, quorum, maxAge);
    }

    /// @notice Sets the signers and quorum for the rounds that start at or after `from`. Cancels any changes
    /// scheduled for that time or later. If this call is mined before `from`, the change causes no rejected
    /// prices; if it is mined later, it takes effect immediately.
    /// @dev The previous signers can still sign for their own rounds until maxAge after `from`; call
    /// `configure` to cut them off sooner. The contract stores at most 8 terms.
    /// @param signers See `configure`.
    /// @param quorum See `configure`.
    /// @param from The date of the change in the network's roster, in Unix seconds. It must be within 366
    /// days of the current block.
    function schedule(address[] calldata signers, uint8 quorum, uint64 from) external onlyOwner {
        if (from > block.timestamp + MAX_NOTICE || from + MAX_NOTICE < block.timestamp) revert BadSettings();
        Term memory term = Terms.make(signers, quorum, from);
        _terms = terms().withLast(term, block.timestamp - _maxAge).save();
        emit Scheduled(signers, quorum, from);
    }

    /// @notice Clears all stored prices, then does the same as `configure`. Use it if a quorum's keys were
    /// stolen. Consumers get no price for a pair until the block after its next update. Paused pairs
    /// stay paused.
    /// @dev If the remaining signers still form a quorum, their old reports stay valid, so the next price must
    /// not have been observed before the cleared one. Otherwise that rule would only let a forged timestamp
    /// delay the new signers' first price.
    /// @param signers See `configure`.
    /// @param quorum See `configure`.
    /// @param maxAge See `configure`.
    function revoke(address[] calldata signers, uint8 quorum, uint32 maxAge) external onlyOwner {
        _epoch++;
        _revokedAt = uint64(block.timestamp);
        _emptyAllFeeds();
        if (!terms().includeQuorum(signers, quorum)) _signersEpoch = _epoch;
        emit Revoked();
        _configure(signers, quorum, maxAge);
    }

    /// @notice Creates a Chainlink-compatible feed, and links it to the pair, so that every update also writes
    /// to the feed. `feedOf` returns its address.
    /// @dev A pair has one linked feed. An earlier one, which must have other decimals, keeps working, but
    /// becomes as expensive to read as an unlinked feed.
    /// @param pair The pair's name, such as "ETH-USD". See `pause` for mistyped names.
    /// @param decimals The number of decimals in the feed's answers, at most 18.
    function addFeed(string calldata pair, uint8 decimals) external onlyOwner {
        History.Ring storage ring = _typedRing(pair);
        uint256 earlier = ring.head.get(FEED);
        if (earlier != 0 && _feed(earlier).decimals() == decimals) revert FeedExists();
        _emptyFeed(earlier);
        uint16 number = _createFeed(pair, decimals);
        ring.head = ring.head.set(FEED, number);
        ring.grow(HISTORY_SIZE);
        Head head = _head(ring);
        Entry memory entry;
        if (!head.isPaused()) entry = ring.newestEntry(head);
        _copyTo(number, entry);
        emit FeedAdded(bytes32(bytes(pair)), address(_feed(number)), decimals);
    }

    /// @notice Sets the guardian, whose only power is to call `pause`. Pass zero to have none.
    function setGuardian(address guardian_) external onlyOwner {
        guardian = guardian_;
        emit GuardianSet(guardian_);
    }

    /// @notice Immediately hides a pair's prices from consumers, until the owner calls `resume`. Only the
    /// guardian and the owner can call this function.
    /// @dev `update` keeps storing the pair, so batches still succeed, and `newest` shows whether the price has
    /// recovered.
    /// @param pair The pair's exact name, such as "ETH-USD". A name such as "eth/usd" reverts with `BadPair`, but
    /// the contract can't notice swapped letters, because it doesn't know which pairs the network signs.
    function pause(string calldata pair) external {
        if (msg.sender != guardian) _checkOwner();
        History.Ring storage ring = _typedRing(pair);
        ring.head = ring.head.set(PAUSED, 1);
        _emptyFeed(ring.head.get(FEED));
        emit Paused(bytes32(bytes(pair)));
    }

    /// @notice Ends a pair's pause, and clears its prices. Consumers get no price until one is stored that was
    /// observed after this block. Otherwise anyone could push the wrong price again.
    /// @param pair The name of a paused pair. Otherwise the call reverts with `NotPaused`.
    function resume(string calldata pair) external onlyOwner {
        History.Ring storage ring = _ring(pair);
        Head head = _head(ring);
        if (!head.isPaused()) revert NotPaused();
        ring.resume(head);
        emit Resumed(bytes32(bytes(pair)));
    }

    /// @inheritdoc IGossipPrice
    function update(Report calldata report) external {
        Price[] calldata prices = report.prices;
        bytes32[] memory ids = new bytes32[](prices.length);
        Entry memory entry = Entry(0, report.round, report.observedAt);
        address proposer = report.proposer;
        (uint256 epoch, uint256 signersEpoch) = (_epoch, _signersEpoch);
        bool stored;
        for (uint256 i = 0; i < prices.length; i++) {
            Price calldata p = prices[i];
            string calldata pair = p.pair;
            bytes32 pairHash = _hash(pair);
            entry.price = p.price;
            ids[i] = _id(pairHash, entry, proposer);
            History.Ring storage ring = _rings[pairHash];
            Head head = ring.loadHead(epoch, signersEpoch);
            if (head.isOlderThan(entry)) {
                ring.add(head, entry);
                if (!head.isPaused()) _copyTo(head.get(FEED), entry);
                emit PriceStored(bytes32(bytes(pair)), entry.price, entry.round, entry.observedAt);
                stored = true;
            }
        }
        if (!stored) revert NothingNew();
        _check(report, ids); // a revert here also undoes the writes above
    }

    /// @inheritdoc IGossipPrice
    function keep(string calldata pair, uint16 prices) external {
        _ring(pair).grow(prices);
    }

    /// @inheritdoc IGossipPrice
    function latest(string calldata pair)
        external
        view
        returns (uint256 price, uint256 round, uint256 observedAt)
    {
        (bool found, Entry memory entry) = tryLatest(pair);
        if (!found) revert NoPrice(pair);
        return (entry.price, entry.round, entry.observedAt);
    }

    /// @inheritdoc IGossipPrice
    function tryLatest(string calldata pair) public view returns (bool found, Entry memory entry) {
        History.Ring storage ring = _ring(pair);
        entry = ring.latestEntry(_head(ring));
        found = entry.round > 0;
    }

    /// @inheritdoc IGossipPrice
    function tryRound(string calldata pair, uint256 round)
        external
        view
        returns (bool found, Entry memory entry)
    {
        History.Ring storage ring = _ring(pair);
        entry = ring.entryOf(_head(ring), round);
        found = entry.round > 0;
    }

    /// @inheritdoc IGossipPrice
    function read(string calldata pair, Report calldata report)
        external
        view
        returns (uint256 price, uint256 round, uint256 observedAt)
    {
        (Entry memory entry, bytes32[] memory ids) = _onlyEntry(pair, report);
        _check(report, ids);
        entry = _entryOrStored(pair, entry);
        return (entry.price, entry.round, entry.observedAt);
    }

    /// @inheritdoc IGossipPrice
    function readMany(string[] calldata pairs, Report calldata report)
        external
        view
        returns (Entry[] memory entries)
    {
        bytes32[] memory pairHashes = new bytes32[](report.prices.length);
        bytes32[] memory ids = new bytes32[](pairHashes.length);
        for (uint256 i = 0; i < ids.length; i++) {
            pairHashes[i] = _hash(report.prices[i].pair);
            ids[i] = _id(pairHashes[i], _entry(report, i), report.proposer);
        }
        _check(report, ids);
        entries = new Entry[](pairs.length);
        for (uint256 i = 0; i < pairs.length; i++) {
            entries[i] = _entryOrStored(pairs[i], _entry(report, _indexOf(pairs[i], pairHashes)));
        }
    }

    /// @inheritdoc IGossipPrice
    function verify(string calldata pair, Report calldata report)
        external
        view
        returns (uint256 price, uint256 round, uint256 observedAt)
    {
        (Entry memory entry, bytes32[] memory ids) = _onlyEntry(pair, report);
        History.Ring storage ring = _ring(pair);
        if (ring.head.isPaused()) revert NoPrice(pair);
        uint256 since = Math.min(entry.round, entry.observedAt / 1000); // clock skew can put either one first
        if (since <= _revokedAt || since <= ring.resumedAt) revert TooOld();
        _checkNotFuture(entry.round, entry.observedAt);
        _currentTerm().checkSignatures(_signedDigest(report, ids), report.signatures);
        return (entry.price, entry.round, entry.observedAt);
    }

    /// @inheritdoc IGossipPrice
    function newest(string[] calldata pairs) external view returns (Entry[] memory entries) {
        entries = new Entry[](pairs.length);
        for (uint256 i = 0; i < pairs.length; i++) {
            History.Ring storage ring = _ring(pairs[i]);
            entries[i] = ring.newestEntry(_head(ring));
        }
    }

    /// @inheritdoc IGossipPrice
    function status(string[] calldata pairs) external view returns (Status[] memory statuses) {
        statuses = new Status[](pairs.length);
        for (uint256 i = 0; i < pairs.length; i++) {
            History.Ring storage ring = _ring(pairs[i]);
            Head head = _head(ring);
            statuses[i] = Status(ring.newestEntry(head), head.isPaused(), uint64(ring.resumedAt), feedOf(pairs[i]));
        }
    }

    /// @inheritdoc IGossipPrice
    function paused(string calldata pair) external view returns (bool) {
        return _ring(pair).head.isPaused();
    }

    /// @inheritdoc IGossipPrice
    function feedOf(string calldata pair) public view returns (address feed) {
        uint256 number = _ring(pair).head.get(FEED);
        if (number != 0) return address(_feed(number));
    }

    /// @inheritdoc IGossipPrice
    function settings() external view returns (address[] memory signers, uint8 quorum, uint32 maxAge) {
        Term memory term = _currentTerm();
        return (term.signers, term.quorum, _maxAge);
    }

    /// @inheritdoc IGossipPrice
    function terms() public view returns (Term[] memory) {
        return Terms.load(_terms);
    }

    function _configure(address[] memory signers, uint8 quorum, uint32 maxAge) private {
        if (maxAge == 0 || maxAge > MAX_MAX_AGE) revert BadSettings();
        Term[] memory only = new Term[](1);
        only[0] = Terms.make(signers, quorum, 0);
        _terms = only.save();
        _maxAge = maxAge;
        emit Configured(signers, quorum, maxAge);
    }

    /// @dev Verifies a report's timestamps, proof and signatures. The caller must compute `ids` from the
    /// prices that it goes on to use.
    function _check(Report calldata report, bytes32[] memory ids) private view {
        (uint256 round, uint256 observedAt) = (report.round, report.observedAt);
        (address saved, uint256 maxAge) = (_terms, _maxAge);
        _checkNotFuture(round, observedAt);
        if (observedAt / 1000 + maxAge < block.timestamp) revert TooOld();
        bytes32 digest = _signedDigest(report, ids);
        Term[] memory all = Terms.load(saved);
        uint256 index = all.indexAt(round);
        // A term expires maxAge after the next one starts. Otherwise its signers could keep signing an old
        // round with a current observedAt forever.
        if (index + 1 < all.length && all[index + 1].from + maxAge <= block.timestamp) revert TooOld();
        all[index].checkSignatures(digest, report.signatures);
    }

    function _checkNotFuture(uint256 round, uint256 observedAt) private view {
        if (round > block.timestamp || observedAt / 1000 >= block.timestamp) revert OfTheFuture();
    }

    /// @dev Returns the digest that the members must have signed if the prices with these IDs are genuine.
    function _signedDigest(Report calldata report, bytes32[] memory ids) private view returns (bytes32) {
        bytes32 root = MerkleProof.processMultiProofCalldata(report.proof, report.flags, ids);
        return _digest(Hashes.efficientKeccak256(PRICES, root));
    }

    function _currentTerm() private view returns (Term memory) {
        Term[] memory all = terms();
        return all[all.indexAt(block.timestamp)];
    }

    /// @dev Returns the stored price if it is within maxAge and `entry` is not newer. Otherwise returns `entry`.
    /// Reverts if the pair is paused.
    function _entryOrStored(string calldata pair, Entry memory entry) private view returns (Entry memory) {
        History.Ring storage ring = _ring(pair);
        Head head = _head(ring);
        if (head.isPaused()) revert NoPrice(pair);
        if (head.isOlderThan(entry)) return entry;
        Entry memory stored = ring.newestEntry(head);
        if (block.timestamp - stored.observedAt / 1000 <= _maxAge) return stored;
        if (entry.observedAt < head.get(OBSERVED_AT)) revert TooOld(); // from before a revoke or resume
        return entry;
    }

    function _ring(string calldata pair) private view returns (History.Ring storage) {
        return _rings[_hash(pair)];
    }

    /// @dev Like `_ring`, for a name that a person may have typed into a wallet.
    function _typedRing(string calldata pair) private view returns (History.Ring storage) {
        for (uint256 i = 0; i < bytes(pair).length; i++) {
            if ((PAIR_CHARACTERS >> uint8(bytes(pair)[i])) & 1 == 0) revert BadPair(pair);
        }
        return _ring(pair);
    }

    function _head(History.Ring storage ring) private view returns (Head) {
        return ring.loadHead(_epoch, _signersEpoch);
    }

    /// @dev Returns a report's only price, and the ID that it has as a price of `pair`.
    function _onlyEntry(string calldata pair, Report calldata report)
        private
        view
        returns (Entry memory entry, bytes32[] memory ids)
    {
        if (report.prices.length != 1) revert NoPrice(pair);
        entry = _entry(report, 0);
        ids = new bytes32[](1);
        ids[0] = _id(_hash(pair), entry, report.proposer);
    }

    /// @dev Returns a price's ID: its EIP-712 digest, which is a leaf of the signed Merkle tree.
    function _id(bytes32 pairHash, Entry memory entry, address proposer) private view returns (bytes32) {
        if (entry.price == 0) revert ZeroPrice();
        return _digest(keccak256(abi.encode(PRICE, pairHash, entry, proposer)));
    }

    /// @dev Returns the EIP-712 digest. OpenZeppelin's MessageHashUtils compiles only for Cancun, and
    /// abi.encodePacked would cost about 140 more gas per digest.
    function _digest(bytes32 structHash) private view returns (bytes32 digest) {
        bytes32 domain = _domain;
        assembly ("memory-safe") {
            let message := mload(0x40)
            mstore(message, hex"1901")
            mstore(add(message, 2), domain)
            mstore(add(message, 34), structHash)
            digest := keccak256(message, 66)
        }
    }

    /// @dev The same as keccak256(bytes(pair)), which would allocate memory for about 300 more gas.
    function _hash(string calldata pair) private pure returns (bytes32 pairHash) {
        assembly ("memory-safe") {
            let scratch := mload(0x40)
            calldatacopy(scratch, pair.offset, pair.length)
            pairHash := keccak256(scratch, pair.length)
        }
    }

    function _entry(Report calldata report, uint256 index) private pure returns (Entry memory) {
        return Entry(report.prices[index].price, report.round, report.observedAt);
    }

    function _indexOf(string calldata pair, bytes32[] memory pairHashes) private pure returns (uint256) {
        bytes32 pairHash = _hash(pair);
        for (uint256 i = 0; i < pairHashes.length; i++) {
            if (pairHashes[i] == pairHash) return i;
        }
        revert NoPrice(pair);
    }
}
