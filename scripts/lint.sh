#!/usr/bin/env bash
# Runs the static checks, in this order:
#   formatting and style: gofumpt, go mod tidy, golangci-lint with .golangci.yml, shellcheck, actionlint
#   the monitoring configuration in deploy/: promtool, amtool
#   known vulnerabilities in code that the program calls: govulncheck
# The Go tools are pinned in scripts/tools. They have their own module files, so that they don't affect the
# versions of the product's dependencies. The timeouts are long because .ci/run gives this script the lowest priority.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

tool() { go tool -modfile=scripts/tools/go.mod "$@"; }

check_format() {
  local unformatted
  unformatted=$(tool gofumpt -l .)
  [ -z "$unformatted" ] || die "these files need formatting (go tool -modfile=scripts/tools/go.mod gofumpt -w FILE): $unformatted"
}

# check_deploy validates the Prometheus and Alertmanager configuration, and tests the alert rules and the dashboard.
check_deploy() {
  local config=deploy/alertmanager/alertmanager.yml route
  need_monitoring
  promtool check config deploy/prometheus/prometheus.yml
  promtool test rules deploy/prometheus/*_test.yml
  go test -tags slow -vet=off -count 1 -timeout 3h ./test/grafana
  amtool check-config "$config"
  for route in critical=night warning=day info=nobody; do
    amtool config routes test --config.file="$config" --verify.receivers="${route#*=}" "severity=${route%=*}"
  done
}

check_vulnerabilities() {
  local output found status=0 accepted=scripts/accepted-advisories.txt
  output=$(tool govulncheck ./... 2>&1) || status=$?
  found=$(sed -n 's/^Vulnerability #[0-9]*: //p' <<<"$output")
  if grep -q 'fetching vulnerabilities' <<<"$output"; then
    skipped "the vulnerability scan, because its database is unreachable"
  elif [ "$status" != 0 ] && grep -qvxFf <(grep '^GO-' "$accepted") <<<"$found"; then # also if nothing was found
    die "$output"$'\n'"Update the module or, if an advisory doesn't apply, explain why in $accepted."
  fi
}

main() {
  say "gofumpt" && check_format
  say "go mod tidy" && { go mod tidy -diff || die "go.mod is not tidy: run go mod tidy"; }
  say "golangci-lint" && GOMEMLIMIT=4GiB tool golangci-lint run --timeout 3h --build-tags slow,record ./...
  need shellcheck shellcheck
  say "shellcheck" && shellcheck --external-sources scripts/*.sh scripts/*/*.sh deploy/*.sh docs/examples/*.sh test/docs/*.sh .ci/run
  say "actionlint" && go tool -modfile=scripts/tools/actionlint.mod actionlint
  say "deploy" && check_deploy
  say "vulnerabilities" && check_vulnerabilities
  say "passed in $SECONDS s"
}

main
