// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {IGossipPrice} from "gossip-price/IGossipPrice.sol";

import {VM} from "./Vm.sol";

string constant NETWORK = "test";

/// Prices of one round, and the key that signs them.
struct Certificate {
    uint256 key;
    uint64 round;
    uint64 observedAt;
    IGossipPrice.Price[] prices;
}

/// Signs reports for a network with one member.
library Reports {
    /// Supports up to three prices, whose Merkle tree is a chain.
    function sign(Certificate memory certificate) internal pure returns (IGossipPrice.Report memory report) {
        report.round = certificate.round;
        report.observedAt = certificate.observedAt;
        report.prices = certificate.prices;
        report.flags = new bool[](report.prices.length - 1);
        bytes32 root = _id(report, 0);
        for (uint256 i = 1; i < report.prices.length; i++) {
            bytes32 leaf = _id(report, i);
            root = keccak256(root < leaf ? abi.encode(root, leaf) : abi.encode(leaf, root));
            report.flags[i - 1] = true;
        }
        bytes32 digest = _digest(abi.encode(keccak256("Prices(bytes32 root)"), root));
        report.signatures = new IGossipPrice.Signature[](1);
        (report.signatures[0].r, report.signatures[0].vs) = VM.signCompact(certificate.key, digest);
    }

    function entry(Certificate memory certificate, uint256 index) internal pure returns (IGossipPrice.Entry memory) {
        return IGossipPrice.Entry({
            price: certificate.prices[index].price, round: certificate.round, observedAt: certificate.observedAt
        });
    }

    function _id(IGossipPrice.Report memory report, uint256 index) private pure returns (bytes32) {
        bytes32 kind = keccak256("Price(string pair,uint256 price,uint64 round,uint64 observedAt,address proposer)");
        IGossipPrice.Price memory p = report.prices[index];
        bytes32 pairHash = keccak256(bytes(p.pair));
        return _digest(abi.encode(kind, pairHash, p.price, report.round, report.observedAt, report.proposer));
    }

    function _digest(bytes memory encoded) private pure returns (bytes32) {
        bytes32 kind = keccak256("EIP712Domain(string name,string version,bytes32 salt)");
        bytes32 salt = keccak256(bytes(NETWORK));
        bytes32 domain = keccak256(abi.encode(kind, keccak256("gossip-price"), keccak256("2"), salt));
        return keccak256(abi.encodePacked("\x19\x01", domain, keccak256(encoded)));
    }
}
