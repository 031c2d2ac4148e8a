# ETH-USD has no entry, so it uses the preset's sources, rule and tolerance.
sources:
  a: &books
    url: ${MOCK_URL}/books
    bid: $['{base}'][0]
    ask: $['{base}'][1]
  b: *books
  c: *books

pairs:
  NEAR-USD: &near {sources: [a, b, c], symbols: {a: low, b: mid, c: high}} # 30% from the median
  FAR-USD: &far {sources: [a, b, c], symbols: {a: lowest, b: mid, c: highest}} # 40%, so it has no price
  STRICT-USD: {<<: *near, tolerance: 10%} # has no price
  LOOSE-USD: {<<: *far, tolerance: 45%}
  WIDE-USD: {sources: [a, b, c], tolerance: 10%} # a spread of 6%
