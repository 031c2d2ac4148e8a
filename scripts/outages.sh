#!/usr/bin/env bash
# Causes outages of real nodes, sources and Postgres, and counts the notifications that Prometheus and
# Alertmanager send with the configuration in deploy/. Each outage must cause one or two notifications, the
# first within three minutes (five for an outlier). A rolling restart must cause none.
# usage: scripts/outages.sh [MINUTES per outage, default 3]    16 is long enough for every warning to fire
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

need_postgres
need_monitoring
# scripts/alerts.sh runs the weekend.
table go test -tags slow -count 1 -timeout 24h -v -skip '^TestClosedWeekendPagesNobody$' ./test/outages -args -- -minutes "${1:-3}"
