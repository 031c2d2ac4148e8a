// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {Hashes} from "@openzeppelin/contracts/utils/cryptography/Hashes.sol";
import {MerkleProof} from "@openzeppelin/contracts/utils/cryptography/MerkleProof.sol";

import {IGossipPrice} from "./IGossipPrice.sol";
import {Terms} from "./Terms.sol";

/// @title The part of GossipPrice that stores the signers, and verifies reports
/// @dev docs/internals/protocol.md specifies the EIP-712 messages that members sign.
abstract contract Verifier is IGossipPrice {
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
    /// @notice Whether `revoke` or `ban` has banned a key, which can then never be a signer again.
    mapping(address key => bool) public isBanned;

    // These come last, so that they share a storage slot with GossipPrice's first variable.
    address private _terms;
    uint32 internal _maxAge;

    constructor(string memory network_) {
        network = network_;
        _domain = keccak256(abi.encode(DOMAIN, keccak256("gossip-price"), keccak256("2"), keccak256(bytes(network_))));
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

    function _configure(address[] memory signers, uint8 quorum, uint32 maxAge) internal {
        if (maxAge == 0 || maxAge > MAX_MAX_AGE) revert BadSettings();
        Term[] memory only = new Term[](1);
        only[0] = Terms.make(signers, quorum, 0);
        _save(only);
        _maxAge = maxAge;
        emit Configured(signers, quorum, maxAge);
    }

    function _schedule(address[] memory signers, uint8 quorum, uint64 from) internal {
        if (from > block.timestamp + MAX_NOTICE || from + MAX_NOTICE < block.timestamp) revert BadSettings();
        _save(terms().withLast(Terms.make(signers, quorum, from), block.timestamp - _maxAge));
        emit Scheduled(signers, quorum, from);
    }

    /// @dev Every list of signers passes through this function, so no stored term ever has a banned key.
    function _save(Term[] memory all) internal {
        for (uint256 t = 0; t < all.length; t++) {
            for (uint256 i = 0; i < all[t].signers.length; i++) {
                if (isBanned[all[t].signers[i]]) revert BannedKey(all[t].signers[i]);
            }
        }
        _terms = all.save();
    }

    function _ban(address key) internal {
        isBanned[key] = true;
        emit Banned(key);
    }

    /// @dev Bans every key of a started term that is not in `kept`, and returns whether they form a quorum in one
    /// that can still sign. `kept` must be in ascending order, like a term's signers.
    function _banAllBut(address[] memory kept) internal returns (bool bannedQuorum) {
        Term[] memory all = terms();
        for (uint256 t = 0; t < all.length && all[t].from <= block.timestamp; t++) {
            (address[] memory keys, uint256 next, uint256 banned) = (all[t].signers, 0, 0);
            for (uint256 i = 0; i < keys.length; i++) {
                while (next < kept.length && kept[next] < keys[i]) next++;
                if (next < kept.length && kept[next] == keys[i]) continue;
                _ban(keys[i]);
                if (++banned == all[t].quorum && !_hasExpired(all, t)) bannedQuorum = true;
            }
        }
    }

    /// @dev Verifies a report, and returns the hashes of its pairs.
    function _checkAll(Report calldata report) internal view returns (bytes32[] memory pairHashes) {
        Price[] calldata prices = report.prices;
        pairHashes = new bytes32[](prices.length);
        bytes32[] memory ids = new bytes32[](prices.length);
        (uint256 round, uint256 observedAt, address proposer) = (report.round, report.observedAt, report.proposer);
        for (uint256 i = 0; i < prices.length; i++) {
            Price calldata p = prices[i];
            ids[i] = _id(pairHashes[i] = _hash(p.pair), p.price, round, observedAt, proposer);
        }
        _check(report, ids);
    }

    /// @dev Verifies a report's timestamps, proof and signatures. The caller must compute `ids` from the
    /// prices that it goes on to use.
    function _check(Report calldata report, bytes32[] memory ids) internal view {
        (uint256 round, uint256 observedAt) = (report.round, report.observedAt);
        _checkNotFuture(round, observedAt);
        if (observedAt / 1000 + _maxAge < block.timestamp) revert TooOld();
        Term[] memory all = terms();
        uint256 index = all.indexAt(round);
        if (_hasExpired(all, index)) revert TooOld();
        all[index].checkSignatures(_signedDigest(report, ids), report.signatures);
    }

    /// @dev Like `_check`, for a report of any age. Only the current signers count, because a retired key could sign
    /// any date.
    function _checkAnyAge(Report calldata report, bytes32[] memory ids) internal view {
        _checkNotFuture(report.round, report.observedAt);
        _currentTerm().checkSignatures(_signedDigest(report, ids), report.signatures);
    }

    /// @dev A term expires maxAge after the next starts, or it could sign an old round with a new observedAt for ever.
    function _hasExpired(Term[] memory all, uint256 index) private view returns (bool) {
        return index + 1 < all.length && all[index + 1].from + _maxAge <= block.timestamp;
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

    /// @dev Returns a report's only price, and the ID that it has as a price of `pair`.
    function _onlyEntry(string calldata pair, Report calldata report)
        internal
        view
        returns (Entry memory entry, bytes32[] memory ids)
    {
        if (report.prices.length != 1) revert NoPrice(pair);
        entry = _entry(report, 0);
        ids = new bytes32[](1);
        ids[0] = _id(_hash(pair), entry.price, entry.round, entry.observedAt, report.proposer);
    }

    /// @dev Returns a price's ID: its EIP-712 digest, which is a leaf of the signed Merkle tree.
    function _id(bytes32 pairHash, uint256 price, uint256 round, uint256 observedAt, address proposer)
        private
        view
        returns (bytes32)
    {
        if (price == 0) revert ZeroPrice();
        bytes32 structHash = PRICE;
        assembly ("memory-safe") {
            // The same as abi.encode, which would allocate memory for about 150 more gas.
            let fields := mload(0x40)
            mstore(fields, structHash)
            mstore(add(fields, 32), pairHash)
            mstore(add(fields, 64), price)
            mstore(add(fields, 96), round)
            mstore(add(fields, 128), observedAt)
            mstore(add(fields, 160), shr(96, shl(96, proposer)))
            structHash := keccak256(fields, 192)
        }
        return _digest(structHash);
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
    function _hash(string calldata pair) internal pure returns (bytes32 pairHash) {
        assembly ("memory-safe") {
            let scratch := mload(0x40)
            calldatacopy(scratch, pair.offset, pair.length)
            pairHash := keccak256(scratch, pair.length)
        }
    }

    function _entry(Report calldata report, uint256 index) internal pure returns (Entry memory) {
        return Entry(report.prices[index].price, report.round, report.observedAt);
    }
}
