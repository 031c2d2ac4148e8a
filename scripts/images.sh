#!/usr/bin/env bash
# Updates every pinned image digest in the repository to the one that the registry has for the image's tag.
# To move to a newer version, edit the tag first. It needs a Docker engine, and pulls the images.
# usage: scripts/images.sh
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

readonly PINNED='[a-z][a-z./-]*:[A-Za-z0-9._-]+@sha256:[0-9a-f]{64}'

main() {
  local image digest
  local -a files images
  mapfile -t files < <(grep -rlE --exclude-dir=.git --exclude-dir=testdata "$PINNED" .)
  mapfile -t images < <(grep -hoE "$PINNED" "${files[@]}" | cut -d@ -f1 | sort -u)
  for image in "${images[@]}"; do
    digest=$(docker pull "$image" | sed -n 's/^Digest: //p')
    [[ $digest =~ ^sha256:[0-9a-f]{64}$ ]] || die "docker pull printed no digest for $image"
    sed -i -E "s|${image//./[.]}@sha256:[0-9a-f]{64}|$image@$digest|" "${files[@]}"
    say "$image@$digest"
  done
}

main
