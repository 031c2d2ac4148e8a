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

# breaking filters apidiff's report down to the changes that break other programs.
#
# apidiff reports a change when a type moves to an internal package and leaves an alias behind, and does not
# compare that type's methods and fields. TestExportedNames in test/released compares them.
breaking() {
  awk -v module="$module" '
    $2 ~ /^\.\/(test|docs)\// || $2 == "package" && index($3, module "/") == 1 && substr($3, length(module) + 2) ~ /^(test|docs)\// { next }
    /^- .*: changed from .* to / {
      own = module substr($2, 2); sub(/\.[A-Z(].*/, "", own)
      change = $0; sub(/^[^:]*: changed from /, "", change)
      gsub(/\/internal\/[a-z0-9_\/]+\./, ".", change); gsub(own "\\.", "", change)
      if (split(change, types, " to ") == 2 && types[1] == types[2]) next
    }
    /^- /'
}

# compare fails if a name of a release is gone or changed: compare COMMIT
compare() {
  local release=$1 changes
  here cat-file -e "$release^{commit}" 2>/dev/null ||
    die "this clone lacks the released commit $release: run git fetch --unshallow"
  mkdir "$folder/$release"
  here archive "$release" | tar -x -C "$folder/$release"
  (cd "$folder/$release" && "$apidiff" -m -w "$folder/released.api" "$module")
  changes=$("$apidiff" -m -incompatible "$folder/released.api" "$folder/today.api" | breaking)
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
