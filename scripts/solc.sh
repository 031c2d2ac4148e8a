#!/bin/sh
# Lets forge compile with the solcjs on PATH, instead of downloading a compiler.
# usage: FOUNDRY_SOLC=$PWD/scripts/solc.sh forge build
#
# solcjs formats its version differently, prints notes before its JSON, and is unreliable with pipes.
set -eu
[ "$1" != --version ] || exec echo "Version: $(solcjs --version | cut -d. -f1-4)"

tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
cat >"$tmp/input"
solcjs --standard-json <"$tmp/input" >"$tmp/output"
sed '/^>>>/d' "$tmp/output"
