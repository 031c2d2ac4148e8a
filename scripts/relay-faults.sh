#!/usr/bin/env bash
# Tests the relay against chain, RPC provider and node failures. It runs one relay per failure mode, in
# parallel, and prints a table of the results.
# usage: scripts/relay-faults.sh [PATTERN of failure modes, default all]
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

table go test -tags slow -count 1 -timeout 20m -v -run "TestRelayHandlesFailureModes/${1:-}" ./test/relayfaults
