#!/usr/bin/env bash
# Lints, type-checks and tests the TypeScript package and the Python example, and runs their guide against a devnet.
# usage: scripts/clients.sh
#
# It needs Go, Chromium, Node.js and Python 3.11. The package supports Node.js 20 and later, but these checks also
# run on 18.18, so that Debian 12's version is enough. Set PYTHON to use an interpreter other than /usr/bin/python3.
#
# As root on Debian, it installs missing dependencies.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

readonly ROOT=$PWD PYTHON=${PYTHON:-/usr/bin/python3}
export PYTHONDONTWRITEBYTECODE=1 PYTHONUNBUFFERED=1
export npm_config_audit=false npm_config_fund=false npm_config_prefer_offline=true npm_config_update_notifier=false
devnet='' example=''

# stop ends the given processes and waits for them. It ignores empty arguments.
stop() {
  local pid
  for pid in "$@"; do
    [ -n "$pid" ] || continue
    kill "$pid" 2>/dev/null || true
    wait "$pid" || true
  done
}

cleanup() {
  local status=$?
  stop "$example" "$devnet"
  [ "$status" = 0 ] || [ ! -f "$tmp/devnet.log" ] || tail -v "$tmp/devnet.log" >&2
  rm -rf "$tmp"
}

need_node() {
  need node nodejs
  need npm npm
  printf '%s\n' v18.18.0 "$(node --version)" | sort -CV || die "Node.js $(node --version) is too old; install 20 or later"
}

need_python() {
  local packages=(python3-ecdsa python3-pycryptodome mypy flake8)
  "$PYTHON" -c 'import Cryptodome, ecdsa, flake8, mypy' 2>/dev/null && return
  if [ "$PYTHON" != /usr/bin/python3 ] || ! can_install; then
    die "$PYTHON is missing modules: pip install ecdsa pycryptodomex mypy flake8; on Debian: apt-get install ${packages[*]}"
  fi
  apt_install "${packages[@]}"
}

has_prices() {
  kill -0 "$devnet" 2>/dev/null || die "the devnet exited"
  TEST_URL=$(sed -n 's|.*Status page: \(http://[^/]*\)/.*|\1|p' "$tmp/devnet.log")
  [ -n "$TEST_URL" ] &&
    curl -fs -m 5 -o /dev/null "$TEST_URL/v1/prices/latest?pair=ETH-USD" &&
    curl -fs -m 5 -o /dev/null "$TEST_URL/v1/prices/latest?pair=BTC-USD"
}

# start_devnet exports TEST_BINARY, TEST_URL and TEST_ROSTER for the tests.
start_devnet() {
  export TEST_BINARY=$tmp/gossip-price TEST_URL TEST_ROSTER=$tmp/.gossip-price/devnet/roster.txt
  go build -o "$TEST_BINARY" ./cmd/gossip-price
  : >"$tmp/devnet.log"
  # The browser test serves its page from a random port.
  GP_APIORIGINS='*' GP_DATABASEURL='' GP_FEEDS='' "$TEST_BINARY" devnet --api 127.0.0.1:0 --data "$(dirname "$TEST_ROSTER")" \
    --interval 2s --pairs ETH-USD,BTC-USD --prices global/source/eth-usd-coinbase-1m.csv >>"$tmp/devnet.log" 2>&1 &
  devnet=$!
  wait_for 60 "the devnet has prices" has_prices
}

# local_block prints a code block with the devnet's URL, and with $tmp as the home directory: local_block FILE TEXT
local_block() { block "$ROOT/$1" "$2" | sed "s|http://127.0.0.1:9000|$TEST_URL|g; s|~/|$tmp/|g"; }

has_lines() {
  [ "$(wc -l <"$tmp/output")" -ge "$1" ] && return
  kill -0 "$example" 2>/dev/null || die "the example exited"
  return 1
}

# first_lines prints the first lines of a command that doesn't exit, and then stops it: first_lines COUNT COMMAND...
first_lines() {
  : >"$tmp/output"
  "${@:2}" >>"$tmp/output" &
  example=$!
  wait_for 30 "the example has printed $1 lines" has_lines "$1"
  stop "$example"
  example=''
  cat "$tmp/output"
}

# expect prints the output of an example, and fails unless a line matches: expect PATTERN OUTPUT
expect() {
  echo "$2"
  grep -qE "$1" <<<"$2" || die "the example's output doesn't match $1"
}

# install_package follows the guide: it builds the tarball and installs it into $tmp/price-demo.
install_package() {
  say "npm pack and npm install"
  local_block docs/guides/clients.md 'mkdir -p' >"$tmp/install.sh"
  # set -e ignores a failure before &&, so chain the lines too.
  npm_config_loglevel=warn bash -c "$(sed '$!s/$/ \&\&/' "$tmp/install.sh")" >"$tmp/install.log" ||
    die "installing the package failed: $(cat "$tmp/install.log")"
}

check_typescript() {
  say "TypeScript: eslint, tests (Node.js $(node --version))"
  cd "$ROOT/deploy/typescript"
  npm run --silent lint # npm pack has run tsc
  timeout 300 node --test --test-reporter=spec test/*.test.js

  say "TypeScript: the guide, with the installed package"
  cd "$tmp/price-demo"
  local_block docs/guides/clients.md 'import { readFileSync }' >latest.mts
  [ "$(wc -l <latest.mts)" -le 5 ] || die "the guide's first example is longer than five lines"
  cp latest.mts stream.mts
  local_block docs/guides/clients.md 'for await' >>stream.mts
  head -n 1 latest.mts >verify.mts
  local_block docs/guides/clients.md 'import { GossipPriceError' >>verify.mts
  # This compiles only if the package's types are found, and make the maximum age mandatory.
  printf '%s\n' "$(cat latest.mts)" '// @ts-expect-error' "await client.latest('ETH-USD', {})" >types.mts
  "$ROOT/deploy/typescript/node_modules/.bin/tsc" --strict --module nodenext --target es2022 ./*.mts
  expect '^[0-9.]+ [0-9]+n$' "$(node latest.mjs)"
  first_lines 3 node stream.mjs
  expect '^malformed - id does not match' "$(node verify.mjs)"
}

check_python() {
  say "Python: flake8, mypy, tests ($("$PYTHON" --version))"
  cd "$ROOT/docs/examples/python"
  "$PYTHON" -m flake8 --max-line-length 130
  "$PYTHON" -m mypy --strict --cache-dir /dev/null gossip_price.py
  timeout 300 "$PYTHON" -m unittest

  say "Python: the guide"
  cd "$ROOT"
  local_block docs/guides/clients.md 'python3 docs/' | sed "s|^python3|$PYTHON|" >"$tmp/script.sh"
  expect 'Z ETH-USD [0-9.]+$' "$(bash "$tmp/script.sh")"
  cd "$tmp/price-demo"
  cp "$ROOT/docs/examples/python/gossip_price.py" .
  local_block docs/guides/clients.md 'from pathlib' >example.py
  first_lines 3 "$PYTHON" example.py
}

main() {
  need curl curl
  need chromium chromium
  need_node
  need_python
  tmp=$(mktemp -d)
  trap cleanup EXIT
  start_devnet
  install_package
  check_typescript
  check_python
  say "passed in $SECONDS s"
}

main "$@"
