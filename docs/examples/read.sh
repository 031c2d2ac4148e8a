#!/bin/sh
# Fetches prices with curl and jq, and prints only those that a quorum has signed, so the node or proxy at URL
# does not have to be trusted.
# Usage:   read.sh URL PAIR NETWORK QUORUM ROSTER
# Example: read.sh http://127.0.0.1:9000 ETH-USD acme 3 roster.txt
# QUORUM is ignored if the roster has quorum lines.
set -eu
url=$1 pair=$2 network=$3 quorum=$4 roster=$5
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# fetch FILE PATH saves the response for PATH in FILE. On an error, it prints the response and exits.
fetch() {
  curl --globoff --silent --show-error --fail-with-body --max-time 10 --output "$work/$1" "$url$2" && return
  code=$?
  cat "$work/$1" >&2
  exit $code
}

# show FILE verifies every price in FILE and exits if any is invalid. It then prints the pair's prices with their
# time and age, using the verifier's output rather than the unverified response.
show() {
  gossip-price verify --signers "$roster" --quorum "$quorum" --network "$network" "$work/$1" >"$work/verified" || {
    cat "$work/verified" >&2
    exit 1
  }
  jq -rR --arg pair "$pair" '
    capture("^ok +\\S+ +(?<pair>\\S+) (?<price>\\S+) +(?<time>\\S+ \\S+Z)") | select(.pair == $pair) |
    "\(.pair) \(.price)  \(.time)  \(now - (.time | strptime("%Y-%m-%d %H:%M:%SZ") | mktime) | floor) s ago"' "$work/verified"
}

echo "Latest price:"
fetch latest "/v1/prices/latest?pair=$pair"
show latest

echo "Last hour:"
since=$(($(date +%s) - 3600)) cursor=
until [ "$cursor" = null ]; do
  fetch page "/v1/prices?pair=$pair&since=$since&limit=100${cursor:+&cursor=$cursor}"
  cat "$work/page" >>"$work/hour"
  cursor=$(jq -r .next "$work/page")
done
show hour
