#!/bin/sh
# Prices with curl and jq, from a node or whoever passes its answers on. It prints only what a quorum has signed.
# usage: read.sh URL PAIR NETWORK QUORUM ROSTER     such as: read.sh http://127.0.0.1:9000 ETH-USD acme 3 roster.txt
# QUORUM is not used if the roster has quorum lines.
set -eu
url=$1 pair=$2 network=$3 quorum=$4 roster=$5
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# ask writes an answer into a file. An answer that is a problem is shown, and ends the script.
ask() {
  curl --globoff --silent --show-error --fail-with-body --max-time 10 --output "$work/$1" "$url$2" && return
  code=$?
  cat "$work/$1" >&2
  exit $code
}

# show checks answers in a file. If all hold, it prints those of the pair, from what the check says: price, time and age.
show() {
  gossip-price verify --signers "$roster" --quorum "$quorum" --network "$network" "$work/$1" >"$work/verdict" || {
    cat "$work/verdict" >&2
    exit 1
  }
  jq -rR --arg pair "$pair" '
    capture("^ok +\\S+ +(?<pair>\\S+) (?<price>\\S+) +(?<time>\\S+ \\S+Z)") | select(.pair == $pair) |
    "\(.pair) \(.price)  \(.time)  \(now - (.time | strptime("%Y-%m-%d %H:%M:%SZ") | mktime) | floor) s ago"' "$work/verdict"
}

echo "The newest price:"
ask latest "/v1/prices/latest?pair=$pair"
show latest

echo "The last hour:"
since=$(($(date +%s) - 3600)) cursor=
until [ "$cursor" = null ]; do
  ask page "/v1/prices?pair=$pair&since=$since&limit=100${cursor:+&cursor=$cursor}"
  cat "$work/page" >>"$work/hour"
  cursor=$(jq -r .next "$work/page")
done
show hour
