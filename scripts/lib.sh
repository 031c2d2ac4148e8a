# Shared by the scripts of this folder; sourced, not run.
# shellcheck shell=bash

# Go names versions by git, which refuses a checkout of another user: root has one in a container.
export GOFLAGS="${GOFLAGS:+$GOFLAGS }-buildvcs=false"

# say prints a line of progress. Stdout stays free for results.
say() { printf '%s: %s\n' "$(basename "$0")" "$*" >&2; }

# die says why the script can't go on, and ends it.
die() {
  say "$*"
  exit 1
}

have() { command -v "$1" >/dev/null 2>&1; }

# can_install reports whether missing packages may be installed: root, on a machine with apt.
can_install() { [ "$(id -u)" = 0 ] && have apt-get; }

apt_install() {
  say "installing $*"
  apt-get update -qq >&2 || say "apt-get update had errors; the lists that are there must do"
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends -o DPkg::Lock::Timeout=300 "$@" >&2
}

# need makes sure that a command exists: need COMMAND PACKAGE..
need() {
  local command=$1
  shift
  have "$command" && return
  can_install || die "$command is missing; on Debian: apt-get install $*"
  apt_install "$@"
}

# postgres_folder prints the folder with initdb and postgres: that of TEST_POSTGRESBIN, that of PATH, or Debian's newest.
postgres_folder() {
  if [ -n "${TEST_POSTGRESBIN:-}" ]; then
    echo "$TEST_POSTGRESBIN"
  elif have postgres; then
    dirname "$(readlink -f "$(command -v postgres)")"
  else
    compgen -G '/usr/lib/postgresql/*/bin' | sort -V | tail -n 1
  fi
}

# need_postgres sets TEST_POSTGRESBIN, which tests read. A missing server is installed without the cluster that Debian's package makes and
# starts.
need_postgres() {
  local keep=/etc/postgresql-common/createcluster.d/gossip-price.conf status=0
  if ! TEST_POSTGRESBIN=$(postgres_folder); then
    can_install || die "PostgreSQL is missing; on Debian: apt-get install postgresql, or set TEST_POSTGRESBIN (folder with initdb and postgres)"
    mkdir -p "$(dirname "$keep")"
    echo 'create_main_cluster = false' >"$keep"
    apt_install postgresql || status=$?
    rm -f "$keep"
    [ "$status" = 0 ] || die "PostgreSQL can't be installed"
    TEST_POSTGRESBIN=$(postgres_folder)
  fi
  export TEST_POSTGRESBIN
}

# need_monitoring puts prometheus, promtool, alertmanager and amtool into PATH. Debian's packages are unpacked
# until the script ends, because installing them would start servers.
# It sets the EXIT trap, so the caller must have none.
need_monitoring() {
  local folder templates=/usr/share/prometheus/alertmanager # Debian's build reads them only there
  have prometheus && have promtool && have alertmanager && have amtool && return
  folder=$(mktemp -d)
  # shellcheck disable=SC2064
  trap "rm -rf '$folder'" EXIT
  mkdir -p "$folder/usr/bin"
  PATH=$PATH:$folder/usr/bin
  if ! { have prometheus && have promtool && have prometheus-alertmanager && have amtool; }; then
    can_install || die "Prometheus or Alertmanager is missing; on Debian: apt-get install prometheus prometheus-alertmanager"
    apt-get update -qq >&2 || say "apt-get update had errors; the lists that are there must do"
    (cd "$folder" && apt-get download -qq -o APT::Sandbox::User=root prometheus prometheus-alertmanager >&2)
    find "$folder" -maxdepth 1 -name '*.deb' -exec dpkg-deb -x {} "$folder" ';'
    [ -e "$templates/default.tmpl" ] || install -D -m 644 -t "$templates" "$folder$templates"/*.tmpl
  fi
  ln -s "$(command -v prometheus-alertmanager)" "$folder/usr/bin/alertmanager" # Debian renames it
}

# slow_packages prints the packages that have tests with the build tag slow, except those with a script of their own.
slow_packages() {
  grep -rlE --include='*_test.go' '^//go:build.* slow\b' . | xargs dirname | sort -u |
    grep -vE '^\./test/(faults|chaos|outages|load)$' | xargs go list -tags slow
}

# wait_for polls a command until it succeeds: wait_for SECONDS WHAT COMMAND..
wait_for() {
  local limit=$1 what=$2 begin=$SECONDS
  shift 2
  until "$@"; do
    [ $((SECONDS - begin)) -lt "$limit" ] || die "not within $limit s: $what"
    sleep 1
  done
  say "$what, after $((SECONDS - begin)) s"
}

# table prints the tables that a test writes, as they come, and all that it said if it fails: table COMMAND..
table() {
  local output status=0
  output=$(mktemp)
  "$@" 2>&1 | tee "$output" | sed -un 's/^ *|/|/p' || status=$?
  [ "$status" = 0 ] || cat "$output" >&2
  rm -f "$output"
  return "$status"
}

# block prints the fenced code block of a document that starts with TEXT, so that a test can run it: block FILE TEXT
# test/docs/commands_test.go checks that some test runs every block.
block() {
  TEXT=$2 awk '
    /^ *```/ { fenced = !fenced; first = fenced && !/```text/; on = 0; indent = index($0, "`") - 1; next }
    first { on = index(substr($0, indent + 1), ENVIRON["TEXT"]) == 1; found += on; first = 0 }
    on { print substr($0, indent + 1) }
    END { exit !found }' "$1" || die "$1 has no code block that starts with: $2"
}
