// SPDX-License-Identifier: MIT
pragma solidity ^0.8.4;

import {IGossipPrice} from "gossip-price/IGossipPrice.sol";
import {MockGossipPrice} from "gossip-price/MockGossipPrice.sol";

import {FeedShop, IFeed, Shop, StalePrice} from "../src/Shop.sol";
import {Test} from "./Test.sol";

contract ShopTest is Test {
    MockGossipPrice private oracle;
    Shop private shop;

    function setUp() public {
        oracle = new MockGossipPrice();
        oracle.setPrice("ETH-USD", 3000e18);
        shop = new Shop(oracle);
    }

    function testFreshPrice() public view {
        vm.assertEq(shop.toUsd(2 ether), 6000e18);
    }

    function testStalePrice() public {
        vm.warp(block.timestamp + 2 hours + 1);
        vm.expectRevert(abi.encodeWithSelector(StalePrice.selector));
        shop.toUsd(2 ether);
    }

    function testMissingPrice() public {
        oracle.clearPrice("ETH-USD");
        vm.expectRevert(abi.encodeWithSelector(IGossipPrice.NoPrice.selector, "ETH-USD"));
        shop.toUsd(2 ether);
    }

    function testChainlinkFeed() public {
        // The real PriceFeed, with 8 decimals, on top of the mock.
        address feed = vm.deployCode("../../../deploy/contracts/PriceFeed.json", abi.encode(oracle, "ETH-USD", 8));
        FeedShop feedShop = new FeedShop(IFeed(feed));
        vm.assertEq(feedShop.toUsd(2 ether), 6000e18);

        vm.warp(block.timestamp + 2 hours + 1);
        vm.expectRevert(abi.encodeWithSelector(StalePrice.selector));
        feedShop.toUsd(2 ether);
    }
}
