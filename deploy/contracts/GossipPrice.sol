// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {Ownable, Ownable2Step} from "@openzeppelin/contracts/access/Ownable2Step.sol";
import {Hashes} from "@openzeppelin/contracts/utils/cryptography/Hashes.sol";
import {MerkleProof} from "@openzeppelin/contracts/utils/cryptography/MerkleProof.sol";

import {History} from "./History.sol";
import {IGossipPrice} from "./IGossipPrice.sol";
import {Terms} from "./Terms.sol";

/// @title On-chain price oracle for one gossip-price network
/// @notice Verifies and stores prices signed by a quorum of the network's members. IGossipPrice documents the
/// functions that anyone can call. The owner manages the signers with `configure`, `schedule` and `revoke`.
/// @dev docs/internals/protocol.md specifies the EIP-712 messages that members sign.
contract GossipPrice is IGossipPrice, Ownable2Step {
    using History for History.Ring;
    using History for History.Head;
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

    /// @inheritdoc IGossipPrice
    string public network;
    bytes32 private immutable _domain;

    // These four variables share a storage slot.
    address private _terms;
    uint32 private _maxAge;
    uint32 private _epoch; // incremented by revoke, which invalidates all stored prices
    uint32 private _signersEpoch; // the last epoch that invalidated all earlier reports too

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
    /// stolen. Consumers get no price for a pair until the block after its next update.
    /// @dev If the remaining signers still form a quorum, their old reports stay valid, so the next price must
    /// not have been observed before the cleared one. Otherwise that rule would only let a forged timestamp
    /// delay the new signers' first price.
    /// @param signers See `configure`.
    /// @param quorum See `configure`.
    /// @param maxAge See `configure`.
    function revoke(address[] calldata signers, uint8 quorum, uint32 maxAge) external onlyOwner {
        _epoch++;
        if (!terms().includeQuorum(signers, quorum)) _signersEpoch = _epoch;
        emit Revoked();
        _configure(signers, quorum, maxAge);
    }

    /// @inheritdoc IGossipPrice
    function update(Report calldata report) external {
        Price[] calldata prices = report.prices;
        bytes32[] memory ids = new bytes32[](prices.length);
        Entry memory entry = Entry(0, report.round, report.observedAt);
        address proposer = report.proposer;
        (uint32 epoch, uint32 signersEpoch) = (_epoch, _signersEpoch);
        bool stored;
        for (uint256 i = 0; i < prices.length; i++) {
            Price calldata p = prices[i];
            bytes calldata pair = bytes(p.pair);
            bytes32 pairHash = keccak256(pair);
            entry.price = p.price;
            ids[i] = _id(pairHash, entry, proposer);
            History.Ring storage ring = _rings[pairHash];
            History.Head memory head = ring.loadHead(epoch, signersEpoch);
            if (head.isOlderThan(entry)) {
                ring.add(head, entry);
                emit PriceStored(bytes32(pair), entry.price, entry.round, entry.observedAt);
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
        entry = ring.latestEntry(ring.loadHead(_epoch, _signersEpoch));
        found = entry.round > 0;
    }

    /// @inheritdoc IGossipPrice
    function tryRound(string calldata pair, uint256 round)
        external
        view
        returns (bool found, Entry memory entry)
    {
        History.Ring storage ring = _ring(pair);
        entry = ring.entryOf(ring.loadHead(_epoch, _signersEpoch), round);
        found = entry.round > 0;
    }

    /// @inheritdoc IGossipPrice
    function read(string calldata pair, Report calldata report)
        external
        view
        returns (uint256 price, uint256 round, uint256 observedAt)
    {
        if (report.prices.length != 1) revert NoPrice(pair);
        Entry memory entry = _entry(report, 0);
        bytes32[] memory ids = new bytes32[](1);
        ids[0] = _id(keccak256(bytes(pair)), entry, report.proposer);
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
            pairHashes[i] = keccak256(bytes(report.prices[i].pair));
            ids[i] = _id(pairHashes[i], _entry(report, i), report.proposer);
        }
        _check(report, ids);
        entries = new Entry[](pairs.length);
        for (uint256 i = 0; i < pairs.length; i++) {
            entries[i] = _entryOrStored(pairs[i], _entry(report, _indexOf(pairs[i], pairHashes)));
        }
    }

    /// @inheritdoc IGossipPrice
    function newest(string[] calldata pairs) external view returns (Entry[] memory entries) {
        entries = new Entry[](pairs.length);
        for (uint256 i = 0; i < pairs.length; i++) {
            History.Ring storage ring = _ring(pairs[i]);
            entries[i] = ring.newestEntry(ring.loadHead(_epoch, _signersEpoch));
        }
    }

    /// @inheritdoc IGossipPrice
    function settings() external view returns (address[] memory signers, uint8 quorum, uint32 maxAge) {
        Term[] memory all = terms();
        Term memory term = all[all.indexAt(block.timestamp)];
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
        uint256 observedAt = report.observedAt / 1000;
        if (report.round > block.timestamp || observedAt >= block.timestamp) revert OfTheFuture();
        if (block.timestamp - observedAt > _maxAge) revert TooOld();
        bytes32 root = MerkleProof.processMultiProofCalldata(report.proof, report.flags, ids);
        bytes32 digest = _digest(Hashes.efficientKeccak256(PRICES, root));
        _termOf(report.round).checkSignatures(digest, report.signatures);
    }

    function _termOf(uint256 round) private view returns (Term memory) {
        Term[] memory all = terms();
        uint256 index = all.indexAt(round);
        bool isLast = index == all.length - 1;
        // A term expires maxAge after the next one starts. Otherwise its signers could keep signing an old
        // round with a current observedAt forever.
        if (!isLast && all[index + 1].from + _maxAge <= block.timestamp) revert TooOld();
        return all[index];
    }

    /// @dev Returns the stored price if it is within maxAge and `entry` is not newer. Otherwise returns `entry`.
    function _entryOrStored(string calldata pair, Entry memory entry) private view returns (Entry memory) {
        History.Ring storage ring = _ring(pair);
        History.Head memory head = ring.loadHead(_epoch, _signersEpoch);
        if (head.isOlderThan(entry)) return entry;
        Entry memory stored = ring.newestEntry(head);
        if (block.timestamp - stored.observedAt / 1000 <= _maxAge) return stored;
        if (entry.observedAt < head.observedAt) revert TooOld(); // older than a price that revoke cleared
        return entry;
    }

    function _ring(string calldata pair) private view returns (History.Ring storage) {
        return _rings[keccak256(bytes(pair))];
    }

    /// @dev Returns a price's ID: its EIP-712 digest, which is a leaf of the signed Merkle tree.
    function _id(bytes32 pairHash, Entry memory entry, address proposer) private view returns (bytes32) {
        if (entry.price == 0) revert ZeroPrice();
        bytes memory row = abi.encode(PRICE, pairHash, entry.price, entry.round, entry.observedAt, proposer);
        return _digest(keccak256(row));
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

    function _entry(Report calldata report, uint256 index) private pure returns (Entry memory) {
        return Entry(report.prices[index].price, report.round, report.observedAt);
    }

    function _indexOf(string calldata pair, bytes32[] memory pairHashes) private pure returns (uint256) {
        bytes32 pairHash = keccak256(bytes(pair));
        for (uint256 i = 0; i < pairHashes.length; i++) {
            if (pairHashes[i] == pairHash) return i;
        }
        revert NoPrice(pair);
    }
}
