#!/usr/bin/env bash
# Runs five nodes, a bootstrap node and Postgres as real processes, and injects random faults: crashes,
# restarts, freezes, network partitions and failing sources. It exits with 0 if no signed price was lost and
# no row is duplicated or invalid. The seed determines the sequence of faults.
# usage: scripts/chaos.sh [MINUTES, default 3] [SEED, default 1]
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

need gcc gcc libc6-dev # the nodes are built with the race detector
need_postgres
GOFLAGS+=" ${RACE[*]@Q}"
table go test -vet=off -tags slow -count 1 -timeout 24h -v ./test/chaos -args -- -minutes "${1:-3}" -seed "${2:-1}"
