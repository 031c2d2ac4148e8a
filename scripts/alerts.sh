#!/usr/bin/env bash
# Checks the alerting rules in virtual time: the runbook's first command for each critical alert shows the cause,
# and a market that closes for a weekend raises no alert. scripts/outages.sh checks them in real time.
# Run this script on an idle machine, because load can cause false timeouts in virtual time.
# usage: scripts/alerts.sh
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

need_monitoring
go test -tags slow -vet=off -count 1 -timeout 3h ./cmd/gossip-price/internal/inspect
go test -tags slow -vet=off -count 1 -timeout 4h -v -run '^TestClosedWeekendPagesNobody$' ./test/outages
