#!/usr/bin/env bash
# Builds substitutes for the base images from Debian packages, for machines without access to an image registry.
# usage: scripts/offline-images.sh >> .env    then run docker compose as usual, from any terminal
#        scripts/offline-images.sh postgres   only the Postgres image
#
# It prints the settings that select the substitutes to stdout, and progress to stderr. Packages come from this
# machine's apt sources. Existing images are reused; remove them with docker rmi to force a rebuild.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

readonly GO_NAME=gossip-price/offline-golang:local
readonly POSTGRES_NAME=gossip-price/offline-postgres17:local
readonly POSTGRES_PACKAGE=postgresql-17
readonly RELEASE_WITH_POSTGRES=trixie # the first Debian release that has POSTGRES_PACKAGE
readonly KEYRING=/usr/share/keyrings/debian-archive-keyring.gpg
readonly CERTIFICATES=/etc/ssl/certs/ca-certificates.crt

host_release() { sed -n 's/^VERSION_CODENAME=//p' /etc/os-release; }

# release prints the Debian release to build from, which is the host's if that has Postgres 17.
release() {
  if apt-cache show "$POSTGRES_PACKAGE" >/dev/null 2>&1; then host_release; else echo "$RELEASE_WITH_POSTGRES"; fi
}

# sources prints the host's apt sources, rewritten for another release: sources RELEASE
sources() {
  local lines
  # shellcheck disable=SC2016 # apt expands the $(), not the shell
  lines=$(apt-get indextargets --format 'deb $(REPO_URI) $(RELEASE) $(COMPONENT)' 'Origin: Debian' 'Created-By: Packages')
  [ -n "$lines" ] || die "this machine has no Debian package sources (try apt-get update)"
  sed -E "s/ $(host_release)(-| )/ $1\1/" <<<"$lines" | sort -u
}

# bootstrap builds a Debian root file system and imports it as an image:
# bootstrap NAME PACKAGES MMDEBSTRAP-OPTION... -- IMPORT-OPTION...
bootstrap() {
  local name=$1 packages=$2 suite
  local -a options=()
  shift 2
  while [ "$1" != -- ]; do
    options+=("$1")
    shift
  done
  shift
  suite=$(release)
  say "building $name from Debian $suite packages"
  if ! sources "$suite" |
    mmdebstrap --variant=minbase --keyring="$KEYRING" --include="$packages" "${options[@]}" "$suite" - - |
    docker import "$@" - "$name" >&2; then
    docker rmi "$name" >/dev/null 2>&1 || true # otherwise the next run would reuse the partial image
    die "building $name failed"
  fi
}

# go_settings prints the host's Go module and HTTP proxy settings as docker import options.
go_settings() {
  local name value
  for name in GOPROXY GOSUMDB GONOSUMDB GONOPROXY GOPRIVATE GOINSECURE; do
    value=$(go env "$name")
    [ -z "$value" ] || printf -- '--change=ENV %s="%s"\n' "$name" "$value"
  done
  for name in HTTP_PROXY HTTPS_PROXY NO_PROXY http_proxy https_proxy no_proxy; do
    value=${!name:-}
    [ -z "$value" ] || printf -- '--change=ENV %s="%s"\n' "$name" "$value"
  done
}

# golang_image builds an image with gcc for cgo, and the host's Go toolchain and CA certificates.
golang_image() {
  local -a settings
  have go || die "go is missing: install the version in go.mod"
  mapfile -t settings < <(go_settings)
  # shellcheck disable=SC2016 # mmdebstrap passes the new root file system to the hook as $1
  bootstrap "$GO_NAME" gcc,libc6-dev,ca-certificates \
    --customize-hook='mkdir -p "$1/usr/local/go"' \
    --customize-hook="sync-in '$(go env GOROOT)' /usr/local/go" \
    --customize-hook="upload '${SSL_CERT_FILE:-$CERTIFICATES}' $CERTIFICATES" \
    -- --change='ENV PATH=/usr/local/go/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin' \
    --change='ENV GOTOOLCHAIN=local' "${settings[@]}"
}

# postgres_image builds an image with Debian's server, the official image's directory layout, and an entry point
# that supports the official image's main variables.
postgres_image() {
  local create_dir='install -d -o postgres -g postgres -m'
  bootstrap "$POSTGRES_NAME" "$POSTGRES_PACKAGE" --skip=cleanup/run \
    --customize-hook="chroot \"\$1\" $create_dir 1777 /var/lib/postgresql/data" \
    --customize-hook="chroot \"\$1\" $create_dir 3777 /var/run/postgresql" \
    --customize-hook='copy-in scripts/offline/postgres-entrypoint.sh /usr/local/bin' \
    -- --change='ENV PATH=/usr/lib/postgresql/17/bin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin' \
    --change='ENV PGDATA=/var/lib/postgresql/data' --change='VOLUME /var/lib/postgresql/data' \
    --change='ENTRYPOINT ["postgres-entrypoint.sh"]' --change='EXPOSE 5432'
}

exists() { docker image inspect "$1" >/dev/null 2>&1; }

# starts_without_root reports whether postgres owns the image's data and socket directories. If root owns them,
# the server can't start as postgres, and the image has to be rebuilt.
starts_without_root() {
  docker run --rm --network none --user postgres --entrypoint test "$1" \
    -O /var/lib/postgresql/data -a -O /run/postgresql
}

main() {
  docker info >/dev/null 2>&1 || die "cannot connect to the Docker engine"
  need mmdebstrap mmdebstrap
  if [ "${1:-}" != postgres ]; then
    exists "$GO_NAME" || golang_image
    echo "GO_IMAGE=$GO_NAME"
  fi
  { exists "$POSTGRES_NAME" && starts_without_root "$POSTGRES_NAME"; } || postgres_image
  echo "POSTGRES_IMAGE=$POSTGRES_NAME"
}

main "$@"
