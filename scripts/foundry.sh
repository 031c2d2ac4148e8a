#!/usr/bin/env bash
# Lints and tests MockGossipPrice.sol and the Foundry example in docs/examples/foundry, and runs the contracts'
# invariant tests in test/foundry.
# usage: scripts/foundry.sh
#
# It installs the pinned forge and solc from npm into a temporary directory. As root on Debian, it also installs
# missing dependencies.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT

# npm_install installs the locked dependencies of a package into $tmp/DIRECTORY: npm_install DIRECTORY
npm_install() {
  mkdir -p "$tmp/$1"
  cp "$1"/package{,-lock}.json "$tmp/$1"
  (cd "$tmp/$1" && npm ci --ignore-scripts --loglevel error --no-audit --no-fund >&2)
}

# need_forge puts forge on PATH, and makes it compile with solc-js instead of downloading a compiler.
need_forge() {
  local forge
  npm_install test/onchain
  npm_install deploy/contracts
  forge=$(compgen -G "$tmp/test/onchain/node_modules/@foundry-rs/forge-*/bin") || die "npm has no forge for this platform"
  PATH=$forge:$tmp/deploy/contracts/node_modules/.bin:$PATH
  export FOUNDRY_SOLC=$PWD/scripts/solc.sh FOUNDRY_OFFLINE=true FOUNDRY_OUT=$tmp/out FOUNDRY_CACHE_PATH=$tmp/cache
}

# check_example tests the example with the commands from its guide.
check_example() (
  local commands files=(src test "$PWD/deploy/contracts/MockGossipPrice.sol")
  local pools=$PWD/test/onchain/testdata/uniswap/Pools.sol # forge lint would need its imports and an older compiler
  commands=$(block docs/guides/solidity.md 'cd docs/examples/foundry')
  say "example: forge test"
  FOUNDRY_DENY=warnings bash -ec "$commands"
  cd docs/examples/foundry
  say "example: forge fmt"
  forge fmt --check "${files[@]}" "$pools"
  say "example: forge lint"
  forge lint --deny warnings "${files[@]}"
)

check_invariants() (
  cd test/foundry
  say "invariants: forge test"
  FOUNDRY_DENY=warnings FOUNDRY_INVARIANT_FAILURE_PERSIST_DIR=$tmp/failures forge test
  say "invariants: forge fmt"
  forge fmt --check
  say "invariants: forge lint"
  forge lint --deny warnings
)

main() {
  need node nodejs
  need npm npm
  need_forge
  check_example
  check_invariants
  say "passed in $SECONDS s"
}

main
