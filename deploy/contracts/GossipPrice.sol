// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {Ownable, Ownable2Step} from "@openzeppelin/contracts/access/Ownable2Step.sol";
import {Hashes} from "@openzeppelin/contracts/utils/cryptography/Hashes.sol";
import {MerkleProof} from "@openzeppelin/contracts/utils/cryptography/MerkleProof.sol";
import {MessageHashUtils} from "@openzeppelin/contracts/utils/cryptography/MessageHashUtils.sol";

import {History} from "./History.sol";
import {IGossipPrice} from "./IGossipPrice.sol";
import {Terms} from "./Terms.sol";

/// @title The prices of one gossip-price network
/// @notice IGossipPrice describes what anybody may call. docs/protocol.md says what is signed.
contract GossipPrice is IGossipPrice, Ownable2Step {
    using History for History.Ring;
    using History for History.Head;
    using Terms for Term;
    using Terms for Term[];

    bytes32 private constant PRICE =
        keccak256("Price(string pair,uint256 price,uint64 round,uint64 observedAt,address proposer)");
    bytes32 private constant PRICES = keccak256("Prices(bytes32 root)");

    /// @dev GP_HEARTBEAT is 24 hours at most.
    uint256 private constant MAX_MAX_AGE = 25 hours;
    /// @dev A change that is further from today is a typing error, such as milliseconds for seconds.
    uint256 private constant MAX_NOTICE = 366 days;

    /// @inheritdoc IGossipPrice
    string public network;
    bytes32 private immutable _domain;

    // These three share a slot.
    address private _terms;
    uint32 private _maxAge;
    uint32 private _epoch; // how often revoke was called

    mapping(bytes32 pairHash => History.Ring) private _rings;

    /// @param network_ The name of the network, its GP_NETWORK.
    /// @param owner Who may change signers and quorum: a multisig or a timelock.
    /// The others are those of {configure}.
    constructor(string memory network_, address[] memory signers, uint8 quorum, uint32 maxAge, address owner)
        Ownable(owner)
    {
        network = network_;
        // 0x13 stands for name, version and salt. The domain names no chain: a price is true on each.
        _domain = MessageHashUtils.toDomainSeparator(
            0x13, keccak256("gossip-price"), keccak256("2"), 0, address(0), keccak256(bytes(network_))
        );
        _configure(signers, quorum, maxAge);
    }

    /// @notice Sets the members for all rounds, at once. Scheduled changes are dropped; stored prices stay.
    /// @param signers The members' addresses, ascending.
    /// @param quorum How many of them must have signed: at least two thirds, and at most 31.
    /// @param maxAge How long ago prices may have been observed when they come, from 1 second to 25 hours:
    /// a round and a minute, or GP_HEARTBEAT and a minute if the nodes have GP_DEVIATIONTHRESHOLD.
    function configure(address[] calldata signers, uint8 quorum, uint32 maxAge) external onlyOwner {
        _configure(signers, quorum, maxAge);
    }

    /// @notice Sets the members for the rounds from a time on, and drops changes scheduled for then or later.
    /// Sent before that time, it loses no price. Sent late, it counts at once. There are 8 terms at most.
    /// The former members can sign for their rounds until maxAge after that time. {configure} ends that.
    /// @param from The date of the change in the network's roster, in unix seconds, within a year of today.
    /// The others are those of {configure}.
    function schedule(address[] calldata signers, uint8 quorum, uint64 from) external onlyOwner {
        if (from > block.timestamp + MAX_NOTICE || from + MAX_NOTICE < block.timestamp) revert BadSettings();
        Term memory term = Terms.make(signers, quorum, from);
        _terms = terms().withLast(term, block.timestamp - _maxAge).save();
        emit Scheduled(signers, quorum, from);
    }

    /// @notice After a quorum's keys were stolen: drops all stored prices, and does what {configure} does.
    /// Readers find no price until the new members have signed one.
    function revoke(address[] calldata signers, uint8 quorum, uint32 maxAge) external onlyOwner {
        _epoch++;
        emit Revoked();
        _configure(signers, quorum, maxAge);
    }

    /// @inheritdoc IGossipPrice
    function update(Report calldata report) external {
        Price[] calldata prices = report.prices;
        bytes32[] memory ids = new bytes32[](prices.length);
        Entry memory entry = Entry(0, report.round, report.observedAt);
        address proposer = report.proposer;
        uint32 epoch = _epoch;
        bool stored;
        for (uint256 i = 0; i < prices.length; i++) {
            Price calldata p = prices[i];
            bytes calldata pair = bytes(p.pair);
            bytes32 pairHash = keccak256(pair);
            entry.price = p.price;
            ids[i] = _id(pairHash, entry, proposer);
            History.Ring storage ring = _rings[pairHash];
            History.Head memory head = ring.loadHead(epoch);
            if (head.isOlderThan(entry)) {
                ring.add(head, entry);
                emit PriceStored(bytes32(pair), entry.price, entry.round, entry.observedAt);
                stored = true;
            }
        }
        if (!stored) revert NothingNew();
        _check(report, ids); // if it reverts, nothing was stored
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
        entry = ring.latestEntry(ring.loadHead(_epoch));
        found = entry.round > 0;
    }

    /// @inheritdoc IGossipPrice
    function tryRound(string calldata pair, uint256 round)
        external
        view
        returns (bool found, Entry memory entry)
    {
        History.Ring storage ring = _ring(pair);
        entry = ring.entryOf(ring.loadHead(_epoch), round);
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
        entry = _unlessOutdated(pair, entry);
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
            entries[i] = _unlessOutdated(pairs[i], _entry(report, _indexOf(pairs[i], pairHashes)));
        }
    }

    /// @inheritdoc IGossipPrice
    function newest(string[] calldata pairs) external view returns (Entry[] memory entries) {
        entries = new Entry[](pairs.length);
        for (uint256 i = 0; i < pairs.length; i++) {
            History.Ring storage ring = _ring(pairs[i]);
            entries[i] = ring.newestEntry(ring.loadHead(_epoch));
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

    /// @dev Checks time and signatures of prices whose ids the caller has computed itself.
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
        // A term ends for good maxAge after the next one begins. Otherwise its members could for ever sign an
        // old round with today's observedAt.
        if (!isLast && all[index + 1].from + _maxAge <= block.timestamp) revert TooOld();
        return all[index];
    }

    /// @dev Returns the stored price instead of an entry that is not newer.
    function _unlessOutdated(string calldata pair, Entry memory entry) private view returns (Entry memory) {
        History.Ring storage ring = _ring(pair);
        History.Head memory head = ring.loadHead(_epoch);
        if (head.isOlderThan(entry)) return entry;
        return ring.newestEntry(head);
    }

    function _ring(string calldata pair) private view returns (History.Ring storage) {
        return _rings[keccak256(bytes(pair))];
    }

    /// @dev Returns what members sign of a price: the id of its row.
    function _id(bytes32 pairHash, Entry memory entry, address proposer) private view returns (bytes32) {
        if (entry.price == 0) revert ZeroPrice();
        bytes memory row = abi.encode(PRICE, pairHash, entry.price, entry.round, entry.observedAt, proposer);
        return _digest(keccak256(row));
    }

    function _digest(bytes32 structHash) private view returns (bytes32) {
        return MessageHashUtils.toTypedDataHash(_domain, structHash);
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
