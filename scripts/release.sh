#!/usr/bin/env bash
# Makes a release in dist/: a static binary for each system, the licences of what is linked in, and checksums.
# usage: scripts/release.sh            releases the last commit; uncommitted changes are refused
#        scripts/release.sh --check    fails if a binary built in two folders differs, or a licence is unknown
#
# Anyone with the same version of Go gets the same bytes. Cgo would need the same C compiler, so it is off.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

readonly TARGETS=(linux/amd64 linux/arm64 darwin/amd64 darwin/arm64)

folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT

# Settings of the machine must not change a binary.
export CGO_ENABLED=0 GOAMD64=v1 GOARM64=v8.0 GOWORK=off GOEXPERIMENT='' GOFLAGS=-buildvcs=false
# CI runs as root in a folder of another user, which git refuses otherwise.
export GIT_CONFIG_GLOBAL=$folder/gitconfig
printf '[safe]\n\tdirectory = *\n' >"$GIT_CONFIG_GLOBAL"

# build makes the binary of the last commit, in a clone: build CLONE SYSTEM/PROCESSOR OUTPUT
build() {
  [ -d "$1" ] || git clone --quiet . "$1" # Go records no version in a worktree
  GOOS=${2%/*} GOARCH=${2#*/} \
    go -C "$1" build -buildvcs=true -trimpath -ldflags='-s -w' -o "$3" ./cmd/gossip-price
}

# linked prints MODULE VERSION FOLDER for each folder that may have the licence of a linked package.
linked() {
  local format='{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}} {{$.Dir}} {{.Dir}}{{end}}{{end}}'
  local target module version package root
  echo "Go $(go env GOVERSION) $(go env GOROOT)"
  for target in "${TARGETS[@]}"; do
    GOOS=${target%/*} GOARCH=${target#*/} go list -deps -f "$format" ./cmd/gossip-price
  done | sort -u | while read -r module version package root; do
    echo "$module $version $root"
    while [ "$package" != "$root" ]; do
      echo "$module $version $package"
      package=$(dirname "$package")
    done
  done | sort -u
}

# kinds names the licences in a text. It ignores the GPL, whose text is there because the LGPL refers to it.
kinds() {
  local text
  text=$(tr -s '[:space:]*#/' ' ' <"$1")
  case $text in *"Permission is hereby granted, free of charge"* | *"MIT Software License"*) echo MIT ;; esac
  case $text in *"Apache License"*"Version 2.0"* | *"Apache-2.0 Software License"*) echo Apache-2.0 ;; esac
  case $text in *"Mozilla Public License"*"ersion 2.0"*) echo MPL-2.0 ;; esac
  case $text in *"GNU LESSER GENERAL PUBLIC LICENSE Version 3"*) echo LGPL-3.0 ;; esac
  case $text in *"Permission to use, copy, modify, and"*"distribute this software"*) echo ISC ;; esac
  case $text in
    *"Redistribution and use in source and binary forms"*[Nn]"either the name"*) echo BSD-3-Clause ;;
    *"Redistribution and use in source and binary forms"*) echo BSD-2-Clause ;;
  esac
}

# licences prints our licence, a list of the modules that linked names, and their licences.
licences() {
  local module version place file hash list
  local -A names=() texts=() users=()
  while read -r module version place; do
    names["$module $version"]+=' ' # also a module in which no licence is found: that is an error below
    while read -r file; do
      names["$module $version"]+="$(kinds "$file") "
      hash=$(sha256sum <"$file")
      texts[$hash]=$file
      [[ " ${users[$hash]:-} " == *" $module "* ]] || users[$hash]+="${users[$hash]:+ }$module"
    done < <(find "$place" -maxdepth 1 -type f -not -name '*.go' \
      \( -iname '*licen[cs]e*' -o -iname 'copying*' -o -iname 'notice*' -o -iname 'patents*' \) | sort)
  done

  cat LICENSE - <<'END'

The binaries of gossip-price contain the modules below. `go mod download` gets their sources. To link another
version of a module, such as the LGPL-3.0 library go-ethereum, add a "replace" line to go.mod and build again.
The contracts in the binaries contain compiled code of OpenZeppelin Contracts (OpenZeppelin Community, MIT).

END
  for module in "${!names[@]}"; do
    list=$(tr -s ' ' '\n' <<<"${names[$module]}" | sort -u | xargs)
    [ -n "$list" ] || die "unknown licence of $module: read it, then add its words to kinds()"
    printf '%s: %s\n' "$module" "${list// /, }"
  done | sort
  for hash in "${!texts[@]}"; do
    printf '%s\t%s\n' "${users[$hash]}" "${texts[$hash]}"
  done | sort | while IFS=$'\t' read -r list file; do
    printf '\n\n======== %s\n\n' "$list"
    cat "$file"
  done
}

check() {
  local clone
  linked | licences >/dev/null
  for clone in a b; do
    build "$folder/$clone" "${TARGETS[0]}" "$folder/$clone.binary"
  done
  cmp "$folder"/{a,b}.binary || die "the binary depends on the folder where it is built"
  say "the same bytes from two folders, after $SECONDS s"
}

release() {
  local target annotated version
  [ -z "$(git status --porcelain)" ] || die "there are uncommitted changes: commit them, or move them away"
  annotated=$(git for-each-ref --points-at HEAD --format='%(objecttype) %(refname:short)' refs/tags |
    sed -n 's/^tag //p')
  # Go would name the version by it, and scripts/version.sh can't.
  [ -z "$annotated" ] ||
    die "the tag $annotated is annotated; make a plain one: git tag -f $annotated $annotated^{}"
  [[ $(sh scripts/version.sh) == v* ]] ||
    say "this commit has no tag v0.x.y or v1.x.y: the binaries will name their version by the commit"
  rm -rf dist
  mkdir dist
  linked | licences >dist/LICENSES.txt
  for target in "${TARGETS[@]}"; do
    say "$target"
    build "$folder/clone" "$target" "$PWD/dist/gossip-price-${target/\//-}"
  done
  (cd dist && sha256sum -- * >"$folder/sums" && mv "$folder/sums" SHA256SUMS)
  version=$(go version -m "dist/gossip-price-${TARGETS[0]/\//-}" | awk '$1 == "mod" { print $3 }')
  version=$(sed -E 's/^v.+[-.][0-9]{14}-//' <<<"$version") # as the program says it
  say "dist/ has $version, built with $(go env GOVERSION), after $SECONDS s"
}

case ${1:-} in
  --check) check ;;
  '') release ;;
  *) die "usage: scripts/release.sh [--check]" ;;
esac
