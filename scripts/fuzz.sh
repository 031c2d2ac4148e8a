#!/usr/bin/env bash
# Runs every Fuzz function in the repository, one per core at a time. They cover the parsers of untrusted
# input, and the protocol with Byzantine members.
# usage: scripts/fuzz.sh [DURATION per function, default 20s] [PATTERN of function names]
#
# go test saves a failing input under testdata/fuzz, where it becomes a regression test.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

# only_timed_out reports whether a run failed only because it reached its deadline. On a busy machine, Go
# before 1.27 reports that as a failure.
only_timed_out() { grep -qx ' *context deadline exceeded' <<<"$1" && ! grep -q 'Failing input' <<<"$1"; }

# fuzz runs one function on one core: fuzz TIME PACKAGE NAME
fuzz() {
  local output
  # Without a limit, most of the time would go to minimizing inputs that are interesting but don't fail.
  output=$(go test "$2" -run '^$' -fuzz "^$3\$" -fuzztime "$1" -fuzzminimizetime 50x -parallel 1 2>&1) ||
    only_timed_out "$output" || die "$3 in $2: $output"
  say "$3 in $2: $(grep execs <<<"$output" | tail -n 1)"
}

main() {
  local targets
  targets=$(grep -roE --include='*_test.go' '^func Fuzz[A-Za-z0-9]+' . | sed -E 's|^(.*)/[^/]+:func (.*)$|\1 \2|' |
    sort -u | grep -E "${2:-.}") || die "no fuzz function matches $2"
  export -f say die only_timed_out fuzz
  # shellcheck disable=SC2016 # the inner shell expands "$@"
  xargs -P "$(nproc)" -L 1 bash -c 'set -euo pipefail; fuzz "$@"' "$0" "${1:-20s}" <<<"$targets" || die FAILED
  say "$(wc -l <<<"$targets") functions passed in $SECONDS s"
}

main "$@"
