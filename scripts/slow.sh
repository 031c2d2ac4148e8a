#!/usr/bin/env bash
# Runs the slow tests, which need Postgres, Chromium, shells or real processes, with the race detector.
# usage: scripts/slow.sh [arguments for go test]
#
# By default it tests every package that has slow tests, except the simulations, chaos, outages and benchmarks,
# which have their own scripts.
#
# As root on Debian, it installs missing dependencies.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

# need_nginx puts nginx on PATH. It unpacks Debian's package, because installing it would start a server on port 80.
need_nginx() {
  local dir=${XDG_CACHE_HOME:-$HOME/.cache}/gossip-price/nginx
  PATH=$PATH:/usr/sbin:$dir/usr/sbin
  have nginx && return
  can_install || die "nginx is missing; on Debian: apt-get install nginx"
  apt_update
  mkdir -p "$dir"
  (cd "$dir" && apt_get download -o APT::Sandbox::User=root nginx && dpkg-deb -x nginx_*.deb .)
}

main() {
  local packages race=("${RACE[@]}")
  need gcc gcc libc6-dev # the race detector needs cgo
  need curl curl
  need jq jq
  need node nodejs
  need npm npm
  need chromium chromium
  need pgbouncer pgbouncer
  need ip iproute2
  need nft nftables
  need openssl openssl
  need sqlite3 sqlite3
  need pkill procps
  need softhsm2-util softhsm2
  need pkcs11-tool opensc
  [ "$(uname)" != Linux ] || need strace strace
  ! can_install || need docker-compose docker-compose # Compose 1.29 must still read the Compose files
  need_nginx
  need_postgres
  if [ $# = 0 ]; then
    mapfile -t packages < <(slow_packages)
    set -- "${packages[@]}"
  fi
  [ "$1" != -race=false ] || race=(-race=false) # share the build cache with a plain build
  # -count 1 disables the test cache. Some tests build the program themselves, so the cache misses changes to it.
  # scripts/lint.sh runs vet.
  go test "${race[@]}" -vet=off -tags slow -count 1 -timeout 40m "$@"
}

main "$@"
