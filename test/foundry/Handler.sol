// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {IGossipPrice} from "gossip-price/IGossipPrice.sol";

import {Model} from "./Model.sol";
import {Certificate, NETWORK, Reports} from "./Reports.sol";
import {VM} from "./Vm.sol";

interface IOwned is IGossipPrice {
    function addFeed(string calldata pair, uint8 decimals) external;
    function pause(string calldata pair) external;
    function resume(string calldata pair) external;
    function revoke(address[] calldata signers, uint8 quorum, uint32 maxAge) external;
    function setGuardian(address guardian) external;
}

struct Feed {
    address feed;
    string pair;
    uint8 decimals;
}

/// Applies random calls to the real contract and to a model of each pair. Every action derives its choices from a seed,
/// and reverts only if the contract accepts a call that the model rejects, or the other way around.
contract Handler {
    using Reports for Certificate;

    uint32 private constant MAX_AGE = 60;
    address private constant GUARDIAN = address(0x9a);

    IOwned public oracle;
    mapping(string pair => Model) public models;
    uint256 public key = 1; // of the only signer
    uint256 public accepted; // updates, including replays
    uint256 public rejected;

    string[] private _pairs = ["BTC-USD", "ETH-USD", "SOL-USD"];
    Feed[] private _feeds; // linked, replaced and unlinked
    mapping(string pair => uint8) private _linkedDecimals;
    bytes[] private _certificates; // ABI-encoded
    uint64 private _round;
    uint64 private _observedAt;
    uint256 private _random;

    /// The fuzzer prefers edge values, so the seed is mixed with the earlier ones.
    modifier seeded(uint256 seed) {
        _random = uint256(keccak256(abi.encode(_random, seed)));
        _;
    }

    /// Every pair starts with an unlinked feed, and all but the last with a linked one.
    constructor() {
        oracle = IOwned(_deploy("GossipPrice", abi.encode(NETWORK, _signers(), 1, MAX_AGE, address(this))));
        oracle.setGuardian(GUARDIAN);
        for (uint256 i = 0; i < _pairs.length; i++) {
            string memory pair = _pairs[i];
            models[pair] = new Model();
            _feeds.push(Feed({feed: _deploy("PriceFeed", abi.encode(oracle, pair, 8)), pair: pair, decimals: 8}));
            if (i + 1 < _pairs.length) _link(pair, 8);
        }
    }

    /// Signs a new round and sends it.
    function update(uint256 seed) external seeded(seed) {
        _send(_certify());
    }

    /// Signs a new round, and leaves it for `replay`.
    function withhold(uint256 seed) external seeded(seed) {
        _certify();
    }

    /// Sends one of the last four certificates.
    function replay(uint256 seed) external seeded(seed) {
        Certificate[] memory recent = lastCertificates(4);
        if (recent.length > 0) _send(recent[_below(recent.length)]);
    }

    /// Some chains give several blocks the same timestamp.
    function warp(uint256 seed) external seeded(seed) {
        uint32[8] memory steps = [0, 1, 1, 2, 3, 12, 12, MAX_AGE];
        VM.warp(block.timestamp + steps[_below(steps.length)]);
    }

    function addFeed(uint256 seed) external seeded(seed) {
        string memory pair = _pairs[_below(_pairs.length)];
        _link(pair, uint8((_linkedDecimals[pair] + 1 + _below(18)) % 19)); // any other decimals
    }

    function keep(uint256 seed) external seeded(seed) {
        oracle.keep(_pairs[_below(_pairs.length)], uint16(_below(80)));
    }

    function pause(uint256 seed) external seeded(seed) {
        string memory pair = _pairs[_below(_pairs.length)];
        models[pair].pause();
        if (_below(2) == 0) VM.prank(GUARDIAN);
        oracle.pause(pair);
    }

    /// Resumes one of the paused pairs, if there are any.
    function resume(uint256 seed) external seeded(seed) {
        uint256 first = _below(_pairs.length);
        for (uint256 i = 0; i < _pairs.length; i++) {
            string memory pair = _pairs[(first + i) % _pairs.length];
            if (!models[pair].paused()) continue;
            models[pair].resume();
            oracle.resume(pair);
            return;
        }
    }

    function revoke(uint256 seed) external seeded(seed) {
        bool newSigners = _below(2) == 0;
        if (newSigners) key++;
        for (uint256 i = 0; i < _pairs.length; i++) {
            models[_pairs[i]].revoke(newSigners);
        }
        oracle.revoke(_signers(), 1, MAX_AGE);
    }

    function pairs() external view returns (string[] memory) {
        return _pairs;
    }

    function feeds() external view returns (Feed[] memory) {
        return _feeds;
    }

    /// Returns up to `count` certificates, newest first.
    function lastCertificates(uint256 count) public view returns (Certificate[] memory last) {
        last = new Certificate[](count < _certificates.length ? count : _certificates.length);
        for (uint256 i = 0; i < last.length; i++) {
            last[i] = abi.decode(_certificates[_certificates.length - 1 - i], (Certificate));
        }
    }

    /// The round and the observation are from the last three seconds, and either one can be first.
    function _certify() private returns (Certificate memory certificate) {
        if (_round == block.timestamp) VM.warp(block.timestamp + 1);
        _round = _between(_round + 1, block.timestamp, 3);
        _observedAt = _between(_observedAt, block.timestamp * 1000 - 1, 3000);
        IGossipPrice.Price[] memory prices = new IGossipPrice.Price[](1 + _below(_pairs.length));
        uint256 first = _below(_pairs.length);
        for (uint256 i = 0; i < prices.length; i++) {
            prices[i] = IGossipPrice.Price({pair: _pairs[(first + i) % _pairs.length], price: _price()});
        }
        certificate = Certificate({key: key, round: _round, observedAt: _observedAt, prices: prices});
        _certificates.push(abi.encode(certificate));
    }

    function _price() private returns (uint128) {
        uint256 kind = _below(8);
        if (kind == 0) return uint128(1 + _below(1e10)); // nearly always rounds to 0 with 8 decimals
        if (kind == 1) return type(uint128).max;
        return uint128(1 + _below(1e24));
    }

    function _send(Certificate memory certificate) private {
        bool valid = certificate.key == key && certificate.observedAt / 1000 + MAX_AGE >= block.timestamp;
        bool expected = false;
        for (uint256 i = 0; valid && i < certificate.prices.length; i++) {
            if (models[certificate.prices[i].pair].offer(certificate.entry(i))) expected = true;
        }
        (bool stored,) = address(oracle).call(abi.encodeCall(oracle.update, (certificate.sign())));
        VM.assertEq(abi.encode(stored), abi.encode(expected), "whether update succeeds");
        if (stored) accepted++;
        else rejected++;
    }

    function _link(string memory pair, uint8 decimals) private {
        oracle.addFeed(pair, decimals);
        _linkedDecimals[pair] = decimals;
        _feeds.push(Feed({feed: oracle.feedOf(pair), pair: pair, decimals: decimals}));
    }

    function _deploy(string memory name, bytes memory arguments) private returns (address) {
        return VM.deployCode(string.concat("../../deploy/contracts/", name, ".json"), arguments);
    }

    function _signers() private view returns (address[] memory signers) {
        signers = new address[](1);
        signers[0] = VM.addr(key);
    }

    /// Returns a value from `low` to `high`, and less than `spread` below `high`.
    function _between(uint256 low, uint256 high, uint256 spread) private returns (uint64) {
        uint256 value = high - _below(spread);
        return uint64(value < low ? low : value);
    }

    function _below(uint256 limit) private returns (uint256) {
        _random = uint256(keccak256(abi.encode(_random)));
        return _random % limit;
    }
}
