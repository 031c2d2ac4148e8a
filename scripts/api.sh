#!/usr/bin/env bash
# Fails if an exported Go name of a release is gone or changed: programs of others may use it.
# It compares with each release in test/released/testdata, and with the latest tag.
# Names below test/, docs/ and internal/ may change.
# usage: scripts/api.sh
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

# here runs git in this folder, also as root in a folder of another user, as CI does.
here() { git -c safe.directory="$PWD" "$@"; }

folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
apidiff=$(go tool -modfile=scripts/tools/apidiff.mod -n apidiff)
module=$(go list -m)

# compare fails if a name of a release is gone or changed: compare COMMIT
compare() {
  local release=$1 changes
  here cat-file -e "$release^{commit}" 2>/dev/null ||
    die "this clone lacks the released commit $release: run git fetch --unshallow"
  mkdir "$folder/$release"
  here archive "$release" | tar -x -C "$folder/$release"
  (cd "$folder/$release" && "$apidiff" -m -w "$folder/released.api" "$module")
  changes=$("$apidiff" -m -incompatible "$folder/released.api" "$folder/today.api")
  changes=$(grep '^- ' <<<"$changes" | grep -vE "^- (package $module|\.)/(test|docs)/" || true)
  [ -z "$changes" ] || die "exported names of $release are gone or changed:
$changes
Keep the old name as one line that calls the new one, marked with a comment \"Deprecated: use NEW.\"
An interface can't get a method, because others may implement it: put the method into a second interface."
}

main() {
  local recorded latest
  "$apidiff" -m -w "$folder/today.api" "$module"
  for recorded in test/released/testdata/*/; do
    compare "$(basename "$recorded")"
  done
  latest=$(here describe --tags --abbrev=0 --match='v[01].*.*' --exclude='*-*' 2>/dev/null) || return 0
  compare "$latest"
}

main
