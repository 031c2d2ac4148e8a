# Recipes for common price providers. Copy the sources that you need and their pairs into your own feeds file,
# set the variables that they name, and check the result:
#
#   GP_FEEDS=feeds.yaml GP_PAIRS=CAD-USD gossip-price doctor
#
# docs/reference/feeds.md describes every key.
#
# - Each refresh fits one node into the provider's free plan, so give each node its own API key. A devnet runs
#   four nodes on one key. Check the current quota, and whether the provider's terms allow you to publish its prices.
# - Each max is high, and catches only gross errors such as a wrong unit. There is no min, which would freeze a falling price.

sources:
  # Coins from CoinGecko. Set COINGECKO_API_KEY to a Demo key. List every coin's ID in the URL, so that one
  # request prices them all, and map each pair to its ID with symbols.
  # https://docs.coingecko.com/reference/simple-price
  coingecko:
    url: https://api.coingecko.com/api/v3/simple/price?ids=monero,solana&vs_currencies=usd&include_last_updated_at=true&precision=full
    headers:
      x-cg-demo-api-key: ${COINGECKO_API_KEY}
    price: $['{base}'].{quote}
    time: $['{base}'].last_updated_at
    refresh: 5m # 8,928 requests in 31 days; the free plan has 10,000
    max_age: 10m

  # Coins from CoinMarketCap. Set CMC_API_KEY. Tickers aren't unique, so list every coin's ID in the URL: 1839
  # is BNB and 825 is USDT. The provider documents quote both as a map and as a list, so the paths accept either.
  # https://coinmarketcap.com/api/documentation/guides/get-latest-crypto-prices
  coinmarketcap:
    url: https://pro-api.coinmarketcap.com/v3/cryptocurrency/quotes/latest?id=1839,825&convert=USD
    headers:
      X-CMC_PRO_API_KEY: ${CMC_API_KEY}
    price: $.data[?@.symbol=='{BASE}'].quote['{QUOTE}',?@.symbol=='{QUOTE}'].price
    time: $.data[?@.symbol=='{BASE}'].quote['{QUOTE}',?@.symbol=='{QUOTE}'].last_updated
    refresh: 5m # 8,928 credits in 31 days for up to 100 coins; the free plan has 15,000
    max_age: 10m

  # BTC-USD from Pyth's Hermes API. Set PYTH_API_KEY; Pyth has a free trial, then paid plans. For another pair,
  # replace the feed ID with one from https://docs.pyth.network/price-feeds/price-feeds.
  # The response has no flag for halt_if, so currency pairs go stale at the weekend.
  # https://docs.pyth.network/price-feeds/core/fetch-price-updates
  pyth:
    url: https://pyth.dourolabs.app/hermes/v2/updates/price/latest?ids%5B%5D=0xe62df6c8b4a85fe1a67db44dc12de5db330f7ac66b72dc658afedf0f4a415b43
    headers:
      Authorization: Bearer ${PYTH_API_KEY}
    pair: BTC-USD
    price: $.parsed[0].price.price
    exponent: $.parsed[0].price.expo
    time: $.parsed[0].price.publish_time
    max_age: 1m
    max: 500000

  # ETH-USD from Chainlink's feed on Ethereum. Set ETH_RPC to the URL of a mainnet RPC. For another feed, look
  # up its address, decimals and heartbeat at https://docs.chain.link/data-feeds/price-feeds/addresses.
  # https://docs.chain.link/data-feeds/api-reference
  chainlink:
    rpc: ${ETH_RPC}
    chain_id: 1
    contract: "0x5f4eC3Df9cbd43714FE2740f5E3616155c5b8419"
    call: latestRoundData()
    pair: ETH-USD
    price: $[1] # answer
    time: $[3] # updatedAt
    decimals: 8
    max_age: 65m # the feed updates at least once an hour
    max: 20000

  # CAD-USD from the Bank of Canada, which needs no key. The bank publishes an indicative daily average by 16:30
  # ET on business days, in Canadian dollars per unit. For EUR-CAD, use FXEURCAD without invert.
  # https://www.bankofcanada.ca/valet/docs
  bank-of-canada:
    url: https://www.bankofcanada.ca/valet/observations/FXUSDCAD/json?recent=1
    pair: CAD-USD
    price: $.observations[0].FXUSDCAD.v
    invert: true
    time: $.observations[0].d
    refresh: 1h
    max_age: 6d # the time is a date, and the bank can close for four days at Christmas
    max: 1.1

  # The DAI that one share of Savings Dai, an ERC-4626 vault on Ethereum, redeems for. Set ETH_RPC. For another
  # vault, args is one whole share and decimals is that of the vault's asset.
  # https://github.com/makerdao/sdai
  sdai:
    rpc: ${ETH_RPC}
    chain_id: 1
    contract: "0x83F20F44975D03b1b09e64809B757c47f942BEeA"
    call: convertToAssets(uint256)
    args: [1e18]
    pair: SDAI-DAI
    decimals: 18
    cap: 1.4 # set it just above the rate at cap_from
    cap_growth: 15% # a year; keep it above the vault's yield
    cap_from: 2027-01-01

  # Apple shares from Twelve Data. Set TWELVE_DATA_API_KEY. The pair is halted while the market is closed.
  # https://twelvedata.com/docs
  twelve-data:
    url: https://api.twelvedata.com/quote?symbol=AAPL
    headers:
      Authorization: apikey ${TWELVE_DATA_API_KEY}
    pair: AAPL-USD
    price: $.close
    time: $.last_quote_at # timestamp is the start of the daily bar
    halt_if: $.is_market_open != true
    refresh: 2m # 720 credits a day; the free plan has 800
    max_age: 5m
    max: 1000

pairs:
  XMR-USD: {sources: [coingecko], symbols: {coingecko: monero}, max: 3000}
  SOL-USD: {sources: [coingecko], symbols: {coingecko: solana}, max: 1000}
  BNB-USD: {sources: [coinmarketcap], max: 5000}
  USDT-USD: {sources: [coinmarketcap], max: 1.1}
  BTC-USD: {sources: [pyth]}
  ETH-USD: {sources: [chainlink]}
  CAD-USD: {sources: [bank-of-canada]}
  SDAI-DAI: {sources: [sdai]} # for SDAI-USD, use sdai:DAI, which multiplies by DAI-USD
  AAPL-USD: {sources: [twelve-data]}
