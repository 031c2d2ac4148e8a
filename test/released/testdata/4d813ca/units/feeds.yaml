sources:
  cents: &quote {url: "${MOCK_URL}/quote", price: $.value, exponent: -2, pair: CENTS-USD}
  path: {<<: *quote, pair: PATH-USD, exponent: $.expo}
  inverse: {<<: *quote, pair: INVERSE-USD, invert: true, min: 0.008, max: 0.009}
  decimals: {url: "${MOCK_URL}/quote", price: $.value, decimals: 4, pair: DECIMALS-USD}
  book: {url: "${MOCK_URL}/book", body: '{"market": "GOLD/EUR"}', bid: $.bid, ask: $.ask, invert: true, pair: EUR-GOLD}
  tokyo: {<<: *quote, pair: TOKYO-USD, time: $.tokyo, timezone: Asia/Tokyo, max_age: 90m}
  metered: {<<: *quote, pair: METERED-USD, time: $.rfc1123, refresh: 40m}
  chainlink: &round
    rpc: ${MOCK_URL}/rpc
    chain_id: 8453
    contract: "0x0000000000000000000000000000000000000abc"
    call: latestRoundData()
    price: "$[1]"
    time: "$[3]"
    exponent: -8
    max_age: 90m
    pair: ROUND-USD
  bitstamp: {max_age: 90m}
  unscaled: {<<: *quote, pair: UNSCALED-USD, min: 10000}
  future: {<<: *quote, pair: FUTURE-USD, time: $.tokyo, timezone: UTC, max_age: 90m}
  expired: {<<: *quote, pair: EXPIRED-USD, time: $.rfc1123, refresh: 25m}
  old-round: {<<: *round, pair: OLDROUND-USD, max_age: 30m}
pairs:
  CENTS-USD: {sources: [cents]}
  PATH-USD: {sources: [path]}
  INVERSE-USD: {sources: [inverse]}
  DECIMALS-USD: {sources: [decimals]}
  EUR-GOLD: {sources: [book]}
  TOKYO-USD: {sources: [tokyo]}
  METERED-USD: {sources: [metered]}
  ROUND-USD: {sources: [chainlink]}
  QUIET-USD: {sources: [bitstamp]}

  # Each of these pairs violates one limit, and has no price.
  UNSCALED-USD: {sources: [unscaled]}
  FUTURE-USD: {sources: [future]}
  EXPIRED-USD: {sources: [expired]}
  OLDROUND-USD: {sources: [old-round]}
