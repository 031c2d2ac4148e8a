#!/bin/sh
# Fetches prices with curl and jq, and prints only those that a quorum has signed, so the node or proxy at URL
# does not have to be trusted.
# Usage:   read.sh URL PAIR NETWORK QUORUM ROSTER MAX_AGE
# Example: read.sh http://127.0.0.1:9000 ETH-USD acme 3 roster.txt 60
# QUORUM is a minimum, which the roster can raise. A faulty node can replay an old price with valid signatures, so
# set MAX_AGE, in seconds, to a few times the interval between your network's prices.
set -eu
url=$1 pair=$2 network=$3 quorum=$4 roster=$5 max_age=${6:?add MAX_AGE, the maximum age of the latest price in seconds}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# fetch FILE PATH saves the response for PATH in FILE. It exits unless the status is 200.
fetch() {
  status=$(curl --globoff --silent --show-error --max-time 10 --write-out '%{http_code}' --output "$work/$1" "$url$2")
  [ "$status" != 200 ] || return 0
  echo "$2 returned HTTP $status: $(head -c 500 "$work/$1")" >&2
  exit 1
}

# show FILE START verifies every price in FILE and exits if any is invalid. It then prints the pair's prices from the
# Unix time START on, with their time and age, using the verifier's output rather than the unverified response.
show() {
  gossip-price verify --signers "$roster" --quorum "$quorum" --network "$network" "$work/$1" >"$work/verified" || {
    cat "$work/verified" >&2
    exit 1
  }
  jq -rR --arg pair "$pair" --argjson start "$2" '
    capture("^ok +\\S+ +(?<pair>\\S+) (?<price>\\S+) +(?<time>\\S+ \\S+Z)") | select(.pair == $pair) |
    (.time | strptime("%Y-%m-%d %H:%M:%SZ") | mktime) as $round | select($round >= $start) |
    "\(.pair) \(.price)  \(.time)  \(now - $round | floor) s ago"' "$work/verified"
}

echo "Latest price:"
fetch latest "/v1/prices/latest?pair=$pair"
show latest $(($(date +%s) - max_age)) >"$work/fresh"
grep . "$work/fresh" || {
  echo "the node has no $pair price from the last $max_age s: try another node or raise MAX_AGE" >&2
  exit 1
}

echo "Last hour:"
since=$(($(date +%s) - 3600)) cursor=
until [ "$cursor" = null ]; do
  fetch page "/v1/prices?pair=$pair&since=$since&limit=100${cursor:+&cursor=$cursor}"
  cat "$work/page" >>"$work/hour"
  cursor=$(jq -enr 'input | select(.prices) | .next // "null"' "$work/page") || {
    echo "the response has no list of prices: check the URL" >&2
    exit 1
  }
done
show hour "$since"
