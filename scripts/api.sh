#!/usr/bin/env bash
# Fails if an exported Go name was removed or changed incompatibly since a release.
# It compares the API with the newest release in test/released/testdata, and with the latest tag. That covers the older
# releases, because each is compatible with those before it. FULL=true compiles and compares them too.
# Packages under test/, docs/ and internal/ are exempt.
# usage: [FULL=true] scripts/api.sh
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
apidiff=$(go tool -modfile=scripts/tools/apidiff.mod -n apidiff)
module=$(go list -m)

# compare fails if the API is incompatible with a release: compare COMMIT
compare() {
  local release=$1 source changes
  source=$(scripts/checkout.sh "$release")
  (cd "$source" && "$apidiff" -m -w "$tmp/released.api" "$module")
  changes=$("$apidiff" -m -incompatible "$tmp/released.api" "$tmp/current.api")
  changes=$(grep '^- ' <<<"$changes" | grep -vE "^- (package $module|\.)/(test|docs)/" || true)
  [ -z "$changes" ] || die "exported names were removed or changed since release $release:
$changes
To rename something, keep the old name as a wrapper with the comment \"Deprecated: use NEW.\"
Adding a method to an interface breaks other implementations of it. Define a second interface instead."
}

main() {
  local recorded release latest
  recorded=$(recorded_releases)
  [ "${FULL:-}" = true ] || recorded=$(tail -n 1 <<<"$recorded")
  "$apidiff" -m -w "$tmp/current.api" "$module"
  for release in $recorded; do
    compare "$release"
  done
  latest=$(trusted_git describe --tags --abbrev=0 --match='v[01].*.*' --exclude='*-*' 2>/dev/null) || return 0
  compare "$latest"
}

main
