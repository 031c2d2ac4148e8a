#!/usr/bin/env bash
# Simulates networks of 4, 7 and 16 nodes under faults, in virtual time, and prints a table row for each case.
# Without a pattern, it also runs the other tests in test/faults, with more seeds than usual.
# usage: scripts/simulate.sh [PATTERN of case names, such as dead, two-faced or cut.*-4]
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

readonly CASES=TestEveryRoundGetsPricesUnderFaults

# Thousands of goroutines wake briefly, so shrinking their stacks in between only costs time.
simulate() { GODEBUG=gcshrinkstackoff=1 table go test -tags slow -vet=off -count 1 -timeout 4h ./test/faults -full "$@"; }

echo '| Case | Nodes | Rounds | Rounds without a price | Messages per round | Time to quorum, p50 / p99 (ms) |'
echo '|---|---|---|---|---|---|'
[ $# != 0 ] || simulate -skip "^$CASES$" & # each uses one core
status=0
simulate -v -run "^$CASES$/${1:-.}" || status=$?
wait $!
exit "$status"
