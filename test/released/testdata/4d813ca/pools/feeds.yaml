sources:
  acme: &pool
    rpc: ${MOCK_URL}/rpc
    chain_id: 8453
    headers: {Authorization: "Bearer ${FUND_TOKEN}"}
    pool: "0x0000000000000000000000000000000000000f00"
    pair: ACME-ETH
    tokens: {ACME: &acme "0x0000000000000000000000000000000000000100", ETH: &weth "0x0000000000000000000000000000000000000200"}
    min_depth: 10
    min: 0.1
    max: 4
  short: {<<: *pool, pair: SHORT-ETH, tokens: {SHORT: *acme, ETH: *weth}, window: 10m, refresh: 1m, max_age: 5m}
  reversed: {<<: *pool, pair: ETH-ACME, min_depth: 5}
  thin: {<<: *pool, pair: THIN-ETH, tokens: {THIN: *acme, ETH: *weth}, min_depth: 20}
  high: {<<: *pool, pair: SOURCEMAX-ETH, tokens: {SOURCEMAX: *acme, ETH: *weth}, max: 1.9}
pairs:
  ACME-USD: {sources: [acme:ETH], min: 1000, max: 10000}
  SHORT-ETH: {sources: [short]}
  ETH-ACME: {sources: [reversed]}
  ETH-USD: {sources: [coinbase-exchange]}

  # Each of these pairs violates one limit, and has no price.
  THIN-ETH: {sources: [thin]}
  SOURCEMAX-ETH: {sources: [high]}
