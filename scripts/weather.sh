#!/usr/bin/env bash
# Runs a relay in each kind of weather, all at once, and prints the table of docs/relay-weather.md.
# usage: scripts/weather.sh [PATTERN of the kinds, default all]
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

table go test -tags slow -count 1 -timeout 20m -v -run "TestWeather/${1:-}" ./test/weather
