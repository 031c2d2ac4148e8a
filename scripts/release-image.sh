#!/usr/bin/env bash
# Builds a container image for amd64 and arm64 from the binaries in dist/, pushes it, and prints its digest.
# Run scripts/release.sh and `buildah login` first.
# usage: scripts/release-image.sh REGISTRY/NAME:TAG
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

[ $# = 1 ] || die "usage: scripts/release-image.sh REGISTRY/NAME:TAG"
[ -f dist/SHA256SUMS ] || die "dist/ has no release: run scripts/release.sh"
need buildah buildah

readonly LIST=localhost/gossip-price-release-$$
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"; buildah manifest rm "$LIST" >/dev/null 2>&1 || true' EXIT

# The image is the Dockerfile's last stage, with a directory in place of the build stage. It therefore contains
# the release's own binary, and arm64 needs no emulator. The Docker format keeps the HEALTHCHECK.
{ sed -n '/^FROM scratch/,$ { s/ --from=build//; p; }' Dockerfile && echo 'COPY LICENSES.txt /'; } >"$tmp/Dockerfile"
install -m 0644 dist/LICENSES.txt "$tmp"
install -D -m 0644 -t "$tmp/etc/ssl/certs" /etc/ssl/certs/ca-certificates.crt
install -d -m 0755 "$tmp/out/data"
for arch in amd64 arm64; do
  install -m 0755 "dist/gossip-price-linux-$arch" "$tmp/out/gossip-price"
  buildah build --quiet --format docker --platform "linux/$arch" --manifest "$LIST" "$tmp" >&2
done
buildah manifest push --quiet --all --format v2s2 --digestfile "$tmp/digest" "$LIST" "docker://$1" >&2
grep '^sha256:' "$tmp/digest" || # with --digestfile, some versions of buildah hide the error
  die "pushing $1 failed: check the name, the registry's certificate and 'buildah login'"
