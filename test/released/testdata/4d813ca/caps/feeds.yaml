sources:
  rocket-pool:
    rpc: ${MOCK_URL}/rpc
    chain_id: 8453
    contract: "0x0000000000000000000000000000000000000abc"
    call: getExchangeRate()
    decimals: 18
    pair: RETH-ETH
    min: 1
    cap: 1.2
    cap_growth: 9%
    cap_from: 2027-01-01
  staked: {url: "${MOCK_URL}/quote", price: $.value, decimals: 4, pair: STAKED-ETH, cap: 1.1}
  fund: {url: "${MOCK_URL}/nav", price: $.nav, pair: FUND-USD}
pairs:
  RETH-USD:
    sources: [rocket-pool:ETH]
  STAKED-USD: {sources: [staked:ETH]}
  DAI-USD: {cap: 1.04}
  FUND-USD: {sources: [fund], cap: 90, cap_growth: 0.1%, cap_from: 2026-01-01}
  BTC40S-USD: {average: BTC-USD, window: 40s}
  ETH40S-USD: {average: ETH-USD, window: 40s}
