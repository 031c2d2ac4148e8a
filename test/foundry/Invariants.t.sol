// SPDX-License-Identifier: MIT
pragma solidity ^0.8.24;

import {IGossipPrice} from "gossip-price/IGossipPrice.sol";

import {Feed, Handler} from "./Handler.sol";
import {Model} from "./Model.sol";
import {Certificate, Reports} from "./Reports.sol";
import {VM} from "./Vm.sol";

/// What must hold after any sequence of the handler's actions.
contract InvariantsTest {
    using Reports for Certificate;

    /// The result type of targetSelectors, which Foundry calls.
    struct FuzzSelector {
        address addr;
        bytes4[] selectors;
    }

    Handler private handler;
    IGossipPrice private oracle;
    bytes4[] private actions; // an action's number of copies is its weight

    function setUp() public {
        VM.warp(253_370_764_800); // the year 9999, which sets the top bit of the stored milliseconds
        handler = new Handler();
        oracle = handler.oracle();
        addAction(Handler.update.selector, 8);
        addAction(Handler.warp.selector, 8);
        addAction(Handler.replay.selector, 2);
        addAction(Handler.withhold.selector, 1);
        addAction(Handler.addFeed.selector, 1);
        addAction(Handler.keep.selector, 1);
        addAction(Handler.pause.selector, 2);
        addAction(Handler.resume.selector, 3);
        addAction(Handler.revoke.selector, 1);
    }

    function targetContracts() external view returns (address[] memory targets) {
        targets = new address[](1);
        targets[0] = address(handler);
    }

    function targetSelectors() external view returns (FuzzSelector[] memory targets) {
        targets = new FuzzSelector[](1);
        targets[0] = FuzzSelector({addr: address(handler), selectors: actions});
    }

    function invariantFeedsAgreeWithMainContract() public view {
        Feed[] memory feeds = handler.feeds();
        for (uint256 i = 0; i < feeds.length; i++) {
            (bool hasPrice, IGossipPrice.Entry memory latest) = oracle.tryLatest(feeds[i].pair);
            expectLatest(feeds[i], latest);
            uint256 round = hasPrice ? latest.round - 1 : block.timestamp - 1;
            (, IGossipPrice.Entry memory past) = oracle.tryRound(feeds[i].pair, round);
            expectPast(feeds[i], round, past, hasPrice);
        }
    }

    function invariantFeedsNeverReturnRevokedOrPausedPrice() public view {
        Feed[] memory feeds = handler.feeds();
        for (uint256 i = 0; i < feeds.length; i++) {
            Model model = handler.models(feeds[i].pair);
            IGossipPrice.Entry memory latest = model.latest();
            expectLatest(feeds[i], latest);
            bool hasPrice = latest.round > 0;
            uint256 round = hasPrice ? latest.round - 1 : block.timestamp - 1;
            expectPast(feeds[i], round, model.visibleAt(round), hasPrice);
        }
    }

    function invariantMainContractNeverReturnsRevokedOrPausedPrice() public view {
        string[] memory pairs = handler.pairs();
        for (uint256 i = 0; i < pairs.length; i++) {
            checkStoredPrices(pairs[i]);
        }
        Certificate[] memory recent = handler.lastCertificates(3);
        for (uint256 i = 0; i < recent.length; i++) {
            checkSuppliedReport(recent[i]);
        }
    }

    /// The invariants would hold trivially if updates failed, or if pairs rarely had a price.
    function testActionsReachEveryState() public {
        uint256 steps = 400;
        (uint256 priced, uint256 paused) = (0, 0);
        Model model = handler.models("ETH-USD");
        for (uint256 step = 0; step < steps; step++) {
            bytes4 action = actions[uint256(keccak256(abi.encode(step))) % actions.length];
            (bool ok,) = address(handler).call(abi.encodeWithSelector(action, step));
            require(ok, "an action reverted");
            if (model.latest().round > 0) priced++;
            if (model.paused()) paused++;
        }
        VM.assertGt(handler.accepted(), 2 * handler.rejected(), "accepted updates, against twice the rejected ones");
        VM.assertGt(handler.rejected(), 0, "rejected updates");
        VM.assertGt(priced, steps / 3, "steps with a price");
        VM.assertGt(paused, steps / 10, "steps with a pause");
    }

    /// A run is too short to fill the 64 history slots, so `tryRound` must find every price since the last clearing.
    function checkStoredPrices(string memory pair) private view {
        Model model = handler.models(pair);
        IGossipPrice.Entry memory latest = model.latest();
        bool hasPrice = latest.round > 0;
        bytes memory result = hasPrice ? returned(abi.encode(latest)) : noPrice(pair);
        expect(address(oracle), abi.encodeCall(oracle.latest, (pair)), result, "latest");
        result = returned(abi.encode(hasPrice, latest));
        expect(address(oracle), abi.encodeCall(oracle.tryLatest, (pair)), result, "tryLatest");
        expect(address(oracle), abi.encodeCall(oracle.paused, (pair)), returned(abi.encode(model.paused())), "paused");
        for (uint256 age = 1; age < 300; age *= 4) {
            uint256 round = block.timestamp - age;
            IGossipPrice.Entry memory past;
            if (round <= latest.round) past = model.visibleAt(round);
            result = returned(abi.encode(past.round > 0, past));
            expect(address(oracle), abi.encodeCall(oracle.tryRound, (pair, round)), result, "tryRound");
        }
    }

    /// Passes a certificate's first price to verify, read and readMany.
    function checkSuppliedReport(Certificate memory certificate) private view {
        IGossipPrice.Price memory first = certificate.prices[0];
        certificate.prices = new IGossipPrice.Price[](1);
        certificate.prices[0] = first;
        IGossipPrice.Report memory report = certificate.sign();
        IGossipPrice.Entry memory signed = certificate.entry(0);
        Model model = handler.models(first.pair);
        bool trusted = certificate.key == handler.key();

        (bool ok, bytes memory data) = address(oracle).staticcall(abi.encodeCall(oracle.verify, (first.pair, report)));
        VM.assertEq(abi.encode(ok), abi.encode(trusted && model.allowsVerify(signed)), "whether verify succeeds");
        if (ok) VM.assertEq(data, abi.encode(signed), "verify");

        (ok, data) = address(oracle).staticcall(abi.encodeCall(oracle.read, (first.pair, report)));
        if (ok) require(trusted && model.allowsRead(signed, abi.decode(data, (IGossipPrice.Entry))), "read");

        string[] memory pairs = new string[](1);
        pairs[0] = first.pair;
        (ok, data) = address(oracle).staticcall(abi.encodeCall(oracle.readMany, (pairs, report)));
        if (ok) require(trusted && model.allowsRead(signed, abi.decode(data, (IGossipPrice.Entry[]))[0]), "readMany");
    }

    /// Checks every function that returns a feed's latest price. `entry` is all zeros if there must be none.
    function expectLatest(Feed memory feed, IGossipPrice.Entry memory entry) private view {
        expectCall(feed, "latestRoundData()", 0, entry.round > 0 ? roundData(feed, entry) : noPrice(feed.pair));
        expectCall(feed, "latestAnswer()", 0, answer(feed, entry));
        expectCall(feed, "latestRound()", 0, returned(abi.encode(entry.round)));
        expectCall(feed, "latestTimestamp()", 0, returned(abi.encode(entry.observedAt / 1000)));
    }

    /// Checks every function that returns a feed's price for a round.
    function expectPast(Feed memory feed, uint256 round, IGossipPrice.Entry memory entry, bool hasLatest) private view {
        bytes memory result = noPrice(feed.pair);
        if (entry.round > 0) result = roundData(feed, entry);
        else if (hasLatest) result = reverted(abi.encodeWithSignature("NoDataPresent(uint80)", round));
        expectCall(feed, "getRoundData(uint80)", round, result);
        expectCall(feed, "getAnswer(uint256)", round, answer(feed, entry));
        expectCall(feed, "getTimestamp(uint256)", round, returned(abi.encode(entry.observedAt / 1000)));
    }

    /// A function without parameters ignores `round`.
    function expectCall(Feed memory feed, string memory signature, uint256 round, bytes memory result) private view {
        expect(feed.feed, abi.encodeWithSignature(signature, round), result, signature);
    }

    /// `result` comes from `returned` or `reverted`.
    function expect(address target, bytes memory call, bytes memory result, string memory what) private view {
        (bool ok, bytes memory data) = target.staticcall(call);
        VM.assertEq(ok ? returned(data) : reverted(data), result, what);
    }

    function addAction(bytes4 action, uint256 weight) private {
        for (uint256 i = 0; i < weight; i++) {
            actions.push(action);
        }
    }

    function roundData(Feed memory feed, IGossipPrice.Entry memory entry) private pure returns (bytes memory) {
        if (scaled(feed, entry) == 0) return tooFewDecimals();
        return returned(abi.encode(entry.round, scaled(feed, entry), entry.round, entry.observedAt / 1000, entry.round));
    }

    function answer(Feed memory feed, IGossipPrice.Entry memory entry) private pure returns (bytes memory) {
        if (entry.round > 0 && scaled(feed, entry) == 0) return tooFewDecimals();
        return returned(abi.encode(scaled(feed, entry)));
    }

    function scaled(Feed memory feed, IGossipPrice.Entry memory entry) private pure returns (uint256) {
        return uint256(entry.price) * 10 ** feed.decimals / 1e18;
    }

    function noPrice(string memory pair) private pure returns (bytes memory) {
        return reverted(abi.encodeWithSelector(IGossipPrice.NoPrice.selector, pair));
    }

    function tooFewDecimals() private pure returns (bytes memory) {
        return reverted(abi.encodeWithSignature("TooFewDecimals()"));
    }

    function returned(bytes memory data) private pure returns (bytes memory) {
        return abi.encodePacked(true, data);
    }

    function reverted(bytes memory data) private pure returns (bytes memory) {
        return abi.encodePacked(false, data);
    }
}
