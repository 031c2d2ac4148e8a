sources:
  fund:
    url: ${MOCK_URL}/nav/{base}
    headers: {Authorization: "Bearer ${FUND_TOKEN}"}
    price: $.nav
    time: $.as_of
    max_age: 26h
    halt_if: $.halted
    min: 50
    max: 200
  book:
    url: ${MOCK_URL}/book
    body: '{"market": "{BASE}/{QUOTE}"}'
    bid: $.bid
    ask: $.ask
  vault:
    rpc: ${MOCK_URL}/rpc
    chain_id: 8453
    contract: "0x0000000000000000000000000000000000000abc"
    call: convertToAssets(uint256)
    args: [1e18]
    decimals: 6
    pair: VAULT-ETH
  a: &aggregator
    url: ${MOCK_URL}/all
    price: $['{base}'].{quote}
  b: *aggregator
  c: *aggregator
  open: &nav {url: "${MOCK_URL}/nav", price: $.nav, pair: OPEN-USD, halt_if: $.status != open}
  halted: {<<: *nav, pair: HALTED-USD, halt_if: $.status == open}
  stale: {<<: *nav, pair: STALE-USD, time: $.as_of, max_age: 30m}
  low: {<<: *nav, pair: SOURCEMIN-USD, min: 105}
  high: {<<: *nav, pair: SOURCEMAX-USD, max: 104}
  lone: {<<: *nav, pair: FEW-USD}
pairs:
  ACME-USD: {sources: [fund], min: 100, max: 110, threshold: 0.25%}
  OPEN-USD: {sources: [open]}
  GOLD-USD: {sources: [book:EUR]}
  VAULT-USD: {sources: [vault:ETH]}
  EUR-USD: {sources: [coinbase-exchange]}
  ETH-USD: {sources: [coinbase-exchange]}
  ETH-EUR: {sources: [coinbase-exchange:USD]}
  WRAPPED-USD: {sources: [coinbase-exchange], symbols: {coinbase-exchange: WETH/USD}}
  FIRST-USD: &three {sources: [a, b, c], rule: first, min_sources: 3, symbols: {a: low, b: mid, c: high}}
  MEDIAN-USD: {<<: *three, rule: median}

  # Each of these pairs violates one limit, and has no price.
  HALTED-USD: {sources: [halted]}
  STALE-USD: {sources: [stale]}
  SOURCEMIN-USD: {sources: [low]}
  SOURCEMAX-USD: {sources: [high]}
  PAIRMIN-USD: {<<: *three, min: 101}
  PAIRMAX-USD: {<<: *three, max: 99}
  FEW-USD: {sources: [lone, a], min_sources: 2}
