#!/usr/bin/env bash
# Runs the slow tests with the race detector: those that need PostgreSQL, Chromium, shells or real processes.
# usage: scripts/slow.sh [arguments of go test]
#
# The default is every package that has such tests. Simulations, chaos, outages and benchmarks have their own scripts.
#
# What is missing is installed when it runs as root on Debian.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

main() {
  local packages
  need gcc gcc libc6-dev # the race detector goes through cgo
  need curl curl
  need jq jq
  need node nodejs
  need npm npm
  need chromium chromium
  need pgbouncer pgbouncer
  need ip iproute2
  need openssl openssl
  need pkill procps
  [ "$(uname)" != Linux ] || need strace strace
  need_postgres
  if [ $# = 0 ]; then
    mapfile -t packages < <(slow_packages)
    set -- "${packages[@]}"
  fi
  # -count 1: some tests build the program themselves, so Go's cache of results misses changes to it.
  go test -race -tags slow -count 1 -timeout 40m "$@"
}

main "$@"
