#!/usr/bin/env bash
# Unpacks a commit in the user's cache directory, unless it is already there, and prints its path.
# usage: scripts/checkout.sh COMMIT
#
# Go's build cache is keyed by directory, so the checks that share this copy compile each release only once.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

readonly COMMITS=${XDG_CACHE_HOME:-$HOME/.cache}/gossip-price/commits

[ $# = 1 ] || die "usage: scripts/checkout.sh COMMIT"
hash=$(trusted_git rev-parse --quiet --verify --end-of-options "$1^{commit}") ||
  die "commit $1 is missing from this clone: run git fetch --unshallow"
if [ ! -d "$COMMITS/$hash" ]; then
  mkdir -p "$COMMITS"
  tmp=$(mktemp -d "$COMMITS/partial.XXXXXX")
  trap 'rm -rf "$tmp"' EXIT
  trusted_git archive --prefix="$hash/" "$hash" | tar -x -C "$tmp"
  mv "$tmp/$hash" "$COMMITS" || [ -d "$COMMITS/$hash" ] # another check may have been faster
fi
echo "$COMMITS/$hash"
