# Helpers shared by the scripts. Source this file; don't run it.
# shellcheck shell=bash

# Go runs git to stamp the version. That fails for root in a container, because another user owns the checkout.
export GOFLAGS="${GOFLAGS:+$GOFLAGS }-buildvcs=false"

# RACE holds the go flags for the race detector. It leaves out dependencies that work on their own memory, because
# instrumenting them would take much of the tests' time: SQLite's translated C code, arithmetic and parsers. Its reports
# need no DWARF, and checkptr is off because our only unsafe code is generated.
# shellcheck disable=SC2034 # used by the scripts that source this file
readonly RACE=(
  -race
  '-gcflags=all=-dwarf=false -d=checkptr=0'
  -gcflags=modernc.org/{sqlite/lib,libc/...,memory}'=-race=false'
  -gcflags=crypto/internal/fips140/{mlkem,nistec/...,edwards25519/...}'=-race=false'
  -gcflags={github.com/decred/dcrd/dcrec/secp256k1/v4,golang.org/x/crypto/scrypt,github.com/holiman/uint256}'=-race=false'
  -gcflags=github.com/{apparentlymart,hashicorp/hcl,zclconf}'/...=-race=false'
)

# say prints a progress message to stderr, which keeps stdout free for results.
say() { printf '%s: %s\n' "$(basename "$0")" "$*" >&2; }

# die prints an error message and exits with 1.
die() {
  say "$*"
  exit 1
}

# skipped reports a check that can't run here. .ci/run lists these in its summary.
skipped() {
  say "SKIPPED: $*"
  echo "$*" >>"${TEST_SKIPPED:-/dev/null}"
}

have() { command -v "$1" >/dev/null 2>&1; }

# trusted_git runs git even if another user owns the checkout, which is the case for root in CI.
trusted_git() { git -c safe.directory='*' "$@"; }

# recorded_releases prints the commits of the releases in test/released/testdata, oldest first.
recorded_releases() {
  local recorded
  mapfile -t recorded < <(basename -a test/released/testdata/*/)
  trusted_git rev-list --no-walk --reverse "${recorded[@]}" ||
    die "a release is missing from this clone: run git fetch --unshallow"
}

# latest_release prints the commit of the only release that the checks build, and compare today's behavior with.
latest_release() { recorded_releases | tail -n 1; }

# can_install reports whether the script can install missing packages, which needs root and apt.
can_install() { [ "$(id -u)" = 0 ] && have apt-get; }

# apt_get lets the steps of .ci/run take turns, because apt-get fails while another one updates the lists.
apt_get() { flock --close --wait 1800 /var/lib/apt apt-get -qq "$@" >&2; }

apt_update() { apt_get update || say "apt-get update failed; using the existing package lists"; }

apt_install() {
  say "installing $*"
  apt_update
  DEBIAN_FRONTEND=noninteractive apt_get install -y --no-install-recommends -o DPkg::Lock::Timeout=300 "$@"
}

# need installs the packages if a command is missing, or fails if it can't: need COMMAND PACKAGE...
need() {
  local command=$1
  shift
  have "$command" && return
  can_install || die "$command is missing; on Debian: apt-get install $*"
  apt_install "$@"
}

# postgres_bin prints the directory that contains initdb and postgres. It tries TEST_POSTGRESBIN, then PATH,
# then the newest version installed by Debian.
postgres_bin() {
  if [ -n "${TEST_POSTGRESBIN:-}" ]; then
    echo "$TEST_POSTGRESBIN"
  elif have postgres; then
    dirname "$(readlink -f "$(command -v postgres)")"
  else
    compgen -G '/usr/lib/postgresql/*/bin' | sort -V | tail -n 1
  fi
}

# need_postgres exports TEST_POSTGRESBIN for the tests. If Postgres is missing, it installs the server
# without the default cluster that Debian's package would create and start.
need_postgres() {
  local config=/etc/postgresql-common/createcluster.d/gossip-price.conf status=0
  if ! TEST_POSTGRESBIN=$(postgres_bin); then
    can_install ||
      die "Postgres is missing; on Debian: apt-get install postgresql, or set TEST_POSTGRESBIN to the directory of initdb"
    mkdir -p "$(dirname "$config")"
    echo 'create_main_cluster = false' >"$config"
    apt_install postgresql || status=$?
    rm -f "$config"
    [ "$status" = 0 ] || die "installing Postgres failed"
    TEST_POSTGRESBIN=$(postgres_bin)
  fi
  export TEST_POSTGRESBIN
}

# need_monitoring puts prometheus, promtool, alertmanager and amtool on PATH. It unpacks Debian's packages
# into a temporary directory, because installing them would start the servers.
# It sets the EXIT trap, so the caller must not have one.
need_monitoring() {
  local tmp templates=/usr/share/prometheus/alertmanager # Debian's build reads its templates only from here
  have prometheus && have promtool && have alertmanager && have amtool && return
  tmp=$(mktemp -d)
  # shellcheck disable=SC2064
  trap "rm -rf '$tmp'" EXIT
  mkdir -p "$tmp/usr/bin"
  PATH=$PATH:$tmp/usr/bin
  if ! { have prometheus && have promtool && have prometheus-alertmanager && have amtool; }; then
    can_install || die "Prometheus or Alertmanager is missing; on Debian: apt-get install prometheus prometheus-alertmanager"
    apt_update
    (cd "$tmp" && apt_get download -o APT::Sandbox::User=root prometheus prometheus-alertmanager)
    find "$tmp" -maxdepth 1 -name '*.deb' -exec dpkg-deb -x {} "$tmp" ';'
    [ -e "$templates/default.tmpl" ] || install -D -m 644 -t "$templates" "$tmp$templates"/*.tmpl
  fi
  ln -s "$(command -v prometheus-alertmanager)" "$tmp/usr/bin/alertmanager" # Debian renames it
}

# slow_packages prints the packages that have tests with the build tag slow, except those with their own script.
slow_packages() {
  grep -rlE --include='*_test.go' '^//go:build.* slow\b|skip\.UnlessSlow' . | xargs dirname | sort -u |
    grep -vE '^\./test/(faults|chaos|outages|load|crises|scale|age|grafana)$|/inspect$' | xargs go list -tags slow
}

# wait_for polls a command until it succeeds, or fails after a timeout: wait_for SECONDS CONDITION COMMAND...
wait_for() {
  local limit=$1 what=$2 begin=$SECONDS
  shift 2
  until "$@"; do
    [ $((SECONDS - begin)) -lt "$limit" ] || die "timed out after $limit s waiting until $what"
    sleep 1
  done
  say "$what (after $((SECONDS - begin)) s)"
}

# table runs a test and streams the table rows in its output. If the test fails, table also prints the full
# output to stderr: table COMMAND...
table() {
  local output status=0
  output=$(mktemp)
  "$@" 2>&1 | tee "$output" | sed -un 's/^ *|/|/p' || status=$?
  [ "$status" = 0 ] || cat "$output" >&2
  rm -f "$output"
  return "$status"
}

# block prints a document's fenced code block that starts with TEXT, so that a test can run it: block FILE TEXT
# test/docs/commands_test.go checks that every block is run by some test.
block() {
  TEXT=$2 awk '
    /^ *```/ { fenced = !fenced; first = fenced && !/```text/; on = 0; indent = index($0, "`") - 1; next }
    first { on = index(substr($0, indent + 1), ENVIRON["TEXT"]) == 1; found += on; first = 0 }
    on { print substr($0, indent + 1) }
    END { exit !found }' "$1" || die "$1 has no code block that starts with: $2"
}
