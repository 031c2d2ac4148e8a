// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {Clones} from "@openzeppelin/contracts/proxy/Clones.sol";

import {IGossipPrice} from "./IGossipPrice.sol";

/// @title Whose signatures count for a round
/// @dev The terms are kept as the code of a contract that is never called. Reading all of them costs about as
/// much as reading one address from storage.
library Terms {
    /// @dev A certificate has no more signatures than this.
    uint256 private constant MAX_QUORUM = 31;
    /// @dev Each term makes each update dearer.
    uint256 private constant MAX_TERMS = 8;

    /// @dev Returns where load finds the terms.
    function save(IGossipPrice.Term[] memory terms) internal returns (address) {
        if (terms.length > MAX_TERMS) revert IGossipPrice.BadSettings();
        return Clones.cloneWithImmutableArgs(address(0), abi.encode(terms));
    }

    function load(address saved) internal view returns (IGossipPrice.Term[] memory) {
        return abi.decode(Clones.fetchCloneArgs(saved), (IGossipPrice.Term[]));
    }

    /// @dev Returns a term, or reverts if its signers and its quorum are out of bounds.
    function make(address[] memory signers, uint8 quorum, uint64 from)
        internal
        pure
        returns (IGossipPrice.Term memory)
    {
        address last = address(0);
        for (uint256 i = 0; i < signers.length; i++) {
            if (signers[i] <= last) revert IGossipPrice.BadSettings();
            last = signers[i];
        }
        if (quorum == 0 || quorum > MAX_QUORUM) revert IGossipPrice.BadSettings();
        if (quorum > signers.length) revert IGossipPrice.BadSettings();
        if (3 * uint256(quorum) < 2 * signers.length) revert IGossipPrice.BadSettings();
        return IGossipPrice.Term(from, quorum, signers);
    }

    /// @dev Returns the terms with a new last one, which replaces those that begin with it or later.
    /// Terms that ended by the time `expired` are left out.
    function withLast(IGossipPrice.Term[] memory terms, IGossipPrice.Term memory term, uint256 expired)
        internal
        pure
        returns (IGossipPrice.Term[] memory changed)
    {
        uint256 end = indexAt(terms, term.from - 1) + 1;
        uint256 first = indexAt(terms, expired);
        if (first >= end) first = end - 1; // one stays in any case: the first term is from 0
        changed = new IGossipPrice.Term[](end - first + 1);
        for (uint256 i = first; i < end; i++) {
            changed[i - first] = terms[i];
        }
        changed[0].from = 0;
        changed[end - first] = term;
    }

    /// @dev Returns the index of the term of a round. The first term is from 0, so there is one.
    function indexAt(IGossipPrice.Term[] memory terms, uint256 round) internal pure returns (uint256 index) {
        index = terms.length - 1;
        while (terms[index].from > round) {
            index--;
        }
    }

    /// @dev Reverts unless a quorum of the term's signers signed the digest, and nobody else did.
    function checkSignatures(
        IGossipPrice.Term memory term,
        bytes32 digest,
        IGossipPrice.Signature[] calldata signatures
    ) internal pure {
        if (signatures.length < term.quorum) revert IGossipPrice.TooFewSignatures();
        address[] memory signers = term.signers;
        uint256 next = 0; // both lists ascend, so nobody counts twice
        for (uint256 i = 0; i < signatures.length; i++) {
            next = _indexAfter(_recover(digest, signatures[i]), signers, next);
        }
    }

    /// @dev Looks for a signer from an index on, and returns the index after it.
    function _indexAfter(address signer, address[] memory signers, uint256 start)
        private
        pure
        returns (uint256)
    {
        unchecked {
            for (uint256 i = start; i < signers.length; i++) {
                if (signers[i] == signer) return i + 1;
            }
        }
        revert IGossipPrice.NotASigner(signer);
    }

    /// @dev The zero address of a bad signature is no signer, and another form of a good one does no harm.
    function _recover(bytes32 digest, IGossipPrice.Signature calldata signature)
        private
        pure
        returns (address)
    {
        bytes32 vs = signature.vs;
        uint8 v = vs >> 255 == 0 ? 27 : 28;
        return ecrecover(digest, v, signature.r, (vs << 1) >> 1);
    }
}
