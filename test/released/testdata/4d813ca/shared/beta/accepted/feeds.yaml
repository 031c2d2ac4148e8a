# The fingerprint covers comments too. ETH-USD has no entry.
sources:
  fund:
    url: ${MOCK_URL}/nav/{base}
    headers: {Authorization: "Bearer ${FUND_TOKEN}"}
    price: $.nav
    exponent: -2
    halt_if: $.halted
  staked: {url: "${MOCK_URL}/quote", price: $.value, decimals: 4, pair: STAKED-ETH}
  desk: {url: "${MOCK_URL}/desk/{base}{quote}", bid: $.bid, ask: $.ask} # only beta uses it, in GP_SOURCES
  a: &aggregator
    url: ${MOCK_URL}/all
    price: $['{base}'].{quote}
  b: *aggregator
  c: *aggregator

pairs:
  ACME-USD: {sources: [fund]}
  NORULE-USD: &three {sources: [a, b, c], symbols: {a: low, b: mid, c: high}}
  FIRST-USD: {<<: *three, rule: first}
  WETH-USD: {min: 1000, max: 5000} # uses the member's sources and rule
  STAKED-USD: {sources: [staked:ETH]} # its leg uses the member's sources
