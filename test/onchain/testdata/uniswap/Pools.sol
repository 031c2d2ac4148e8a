// SPDX-License-Identifier: MIT
pragma solidity 0.7.6;

import {IUniswapV3Factory} from "@uniswap/v3-core/contracts/interfaces/IUniswapV3Factory.sol";
import {IUniswapV3Pool} from "@uniswap/v3-core/contracts/interfaces/IUniswapV3Pool.sol";
import {TickMath} from "@uniswap/v3-core/contracts/libraries/TickMath.sol";
import {OracleLibrary} from "@uniswap/v3-periphery/contracts/libraries/OracleLibrary.sol";

/// The part of ERC-20 that a pool needs. Anyone can mint it.
contract Token {
    string public symbol;
    uint8 public decimals;
    mapping(address => uint256) public balanceOf;

    function describe(string calldata newSymbol, uint8 newDecimals) external {
        (symbol, decimals) = (newSymbol, newDecimals);
    }

    function mint(address to, uint256 amount) external {
        balanceOf[to] += amount;
    }

    function transfer(address to, uint256 amount) external returns (bool) {
        require(balanceOf[msg.sender] >= amount, "balance too low");
        balanceOf[msg.sender] -= amount;
        balanceOf[to] += amount;
        return true;
    }
}

/// A trader and liquidity provider with unlimited funds.
contract Trader {
    struct Position {
        int24 lower;
        int24 upper;
        uint128 liquidity;
    }

    IUniswapV3Pool[] private pools;
    mapping(IUniswapV3Pool => Position) private positions;

    /// Creates a pool at a tick, with liquidity up to about `width` ticks away.
    function open(IUniswapV3Factory factory, address a, address b, uint24 fee, int24 tick, int24 width, uint128 size)
        external
    {
        IUniswapV3Pool pool = IUniswapV3Pool(factory.createPool(a, b, fee));
        pool.initialize(TickMath.getSqrtRatioAtTick(tick));
        int24 step = pool.tickSpacing();
        positions[pool] = Position((tick - width) / step * step, (tick + width) / step * step, size);
        pools.push(pool);
        deposit(pool);
    }

    function deposit(IUniswapV3Pool pool) public {
        Position memory p = positions[pool];
        pool.mint(address(this), p.lower, p.upper, p.liquidity, "");
    }

    /// Takes out all liquidity, but leaves the tokens in the pool, as a provider who forgets to collect them does.
    function withdraw(IUniswapV3Pool pool) external {
        Position memory p = positions[pool];
        pool.burn(p.lower, p.upper, p.liquidity);
    }

    /// Trades until the pool's tick has changed by the given amount.
    function move(IUniswapV3Pool pool, int24 ticks) public {
        (, int24 tick,,,,,) = pool.slot0();
        pool.swap(address(this), ticks < 0, type(int128).max, TickMath.getSqrtRatioAtTick(tick + ticks), "");
    }

    function moveAll(int24 ticks) external {
        for (uint256 i = 0; i < pools.length; i++) {
            move(pools[i], ticks);
        }
    }

    /// Returns what Uniswap's own library makes of the pool's average.
    function consult(address pool, uint32 window, uint128 amount, address base, address quote)
        external
        view
        returns (uint256)
    {
        (int24 tick,) = OracleLibrary.consult(pool, window);
        return OracleLibrary.getQuoteAtTick(tick, amount, base, quote);
    }

    function uniswapV3MintCallback(uint256 amount0, uint256 amount1, bytes calldata) external {
        pay(amount0, amount1);
    }

    function uniswapV3SwapCallback(int256 amount0, int256 amount1, bytes calldata) external {
        pay(amount0 > 0 ? uint256(amount0) : 0, amount1 > 0 ? uint256(amount1) : 0);
    }

    function pay(uint256 amount0, uint256 amount1) private {
        Token(IUniswapV3Pool(msg.sender).token0()).mint(msg.sender, amount0);
        Token(IUniswapV3Pool(msg.sender).token1()).mint(msg.sender, amount1);
    }
}
