#!/usr/bin/env bash
# Builds a release in dist/: a static binary for each platform, the TypeScript and Python clients, the PKCS#11
# wrapper, licenses and checksums. .github/workflows/release.yml publishes it.
# usage: scripts/release.sh            builds HEAD, and fails if there are uncommitted changes
#        scripts/release.sh --check    fails if the build isn't reproducible or a license is unknown
#
# The Linux binaries use cgo to link libsecp256k1, which checks signatures faster than the pure Go fallback.
# The C compiler is pinned in release-toolchain.txt, so the same Go version produces the same bytes on any
# x86-64 Linux machine.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

readonly TARGETS=(linux/amd64 linux/arm64 darwin/amd64 darwin/arm64)
readonly PINS=scripts/release-toolchain.txt
readonly WHEEL_TOOLS=(python=3.13.16 setuptools=84.0.0 libzlib=1.3.2) # these determine the bytes of the wheel
toolchain=${XDG_CACHE_HOME:-$HOME/.cache}/gossip-price/zig-$(sha256sum <"$PINS" | cut -c 1-12)

tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
umask 022 # the wheel records the permissions of its files

# The machine's Go settings must not affect the binaries.
export GOAMD64=v1 GOARM64=v8.0 GOWORK=off GOEXPERIMENT='' GOFLAGS=-buildvcs=false
unset "${!CGO_@}"
export CGO_{C,CPP,CXX,F,LD}FLAGS=-O2 # an empty value would fall back to "go env -w"
# In CI, root works in a checkout that another user owns, which git rejects by default.
export GIT_CONFIG_GLOBAL=$tmp/gitconfig
printf '[safe]\n\tdirectory = *\n' >"$GIT_CONFIG_GLOBAL"

# conda_install installs packages from conda-forge: conda_install DIRECTORY ARGUMENT...
conda_install() {
  have micromamba || die "micromamba is missing, and is needed to install the pinned build tools." \
    "Install it and put it on PATH: https://mamba.readthedocs.io/en/latest/installation/micromamba-installation.html"
  micromamba create --quiet --yes --prefix "$1" --override-channels --channel conda-forge "${@:2}" >&2
}

# need_toolchain installs readelf and the pinned C toolchain if they are missing.
need_toolchain() {
  need readelf binutils
  [ ! -f "$toolchain/LICENSE" ] || return 0
  [ "$(uname -sm)" = "Linux x86_64" ] || die "the pinned C toolchain runs only on x86-64 Linux: use such a machine"
  say "installing the C toolchain in $toolchain; the first build for each architecture also compiles musl"
  rm -rf "$toolchain"
  CONDA_PKGS_DIRS=$tmp/packages conda_install "$toolchain" --file "$PINS"
  # The package doesn't install Zig's license. Copying it last also marks the installation as complete.
  cp "$(find "$tmp/packages" -path '*/zig_impl_*/info/licenses/*/LICENSE')" "$toolchain/LICENSE"
}

# go_for runs go with a target's settings: go_for OS/ARCH ARGUMENT...
# The tags keep name and user lookups in Go, where cgo would hand them to musl.
go_for() {
  local settings=(CGO_ENABLED=0)
  [[ $1 != linux/* ]] || settings=(CGO_ENABLED=1 "GOFLAGS=$GOFLAGS -tags=netgo,osusergo")
  env GOOS="${1%/*}" GOARCH="${1#*/}" "${settings[@]}" go "${@:2}"
}

# compiler creates a C compiler command that ignores the environment, and prints its path: compiler OS/ARCH
# The path is new each time, so Go never takes the C code from its cache. Zig caches musl, but compiles it again
# for each combination of -O, -s and -fPIC, so every call gets all three.
compiler() {
  local dir
  local -A cpus=([linux/amd64]=x86_64 [linux/arm64]=aarch64)
  dir=$(mktemp -d -p "$tmp")
  printf '#!/usr/bin/env bash\nexec env -i %s"$@"\n' "$(printf '%q ' \
    ZIG_GLOBAL_CACHE_DIR="$toolchain/cache" ZIG_LOCAL_CACHE_DIR="$dir" \
    "$toolchain/bin/zig" cc -target "${cpus[$1]}-linux-musl" -mcpu=baseline -O2 -s -fPIC)" >"$dir/cc"
  chmod +x "$dir/cc"
  echo "$dir/cc"
}

# build compiles HEAD in a fresh clone: build CLONE OS/ARCH OUTPUT
build() {
  local modules cc=false ldflags='-s -w'
  [ -d "$1" ] || git clone --quiet . "$1" # Go records no version in a worktree
  if [[ $2 == linux/* ]]; then
    cc=$(compiler "$2")
    ldflags+=' -linkmode=external -extldflags=-static -buildid=' # the build ID depends on the compiler's path
  fi
  # -trimpath misses the assembly files that gnark-crypto includes from other directories. Go records -asmflags in
  # the binary, so the flag has a placeholder, which -toolexec replaces with the path of the module cache.
  modules=$(go env GOMODCACHE)
  # shellcheck disable=SC2016
  echo 'exec "${@/#-trimpath=MODULES/"-trimpath=$MODULES"}"' >"$tmp/toolexec"
  CC=$cc MODULES=$modules go_for "$2" -C "$1" build -buildvcs=true -trimpath -ldflags="$ldflags" -o "$3" \
    -asmflags=github.com/consensys/gnark-crypto/...=-trimpath=MODULES -toolexec="bash '$tmp/toolexec'" ./cmd/gossip-price
  ! grep -qF -e "$modules/" -e "$toolchain" -e "$tmp" "$3" ||
    die "the build is not reproducible: the $2 binary contains a path in $modules, $toolchain or $tmp"
  [[ $2 == linux/* ]] || return 0
  [[ $(LC_ALL=C readelf --dynamic "$3") == *"no dynamic section"* ]] || die "the $2 binary is not static"
  grep -qF '[libsecp256k1] illegal argument' "$3" || die "the $2 binary doesn't contain libsecp256k1"
}

# linked prints "MODULE VERSION DIRECTORY" for each directory that may contain a linked package's license.
linked() {
  local format='{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}} {{$.Dir}} {{.Dir}}{{end}}{{end}}'
  local target module version package root musl=$toolchain/lib/zig/libc/musl
  echo "Go $(go env GOVERSION) $(go env GOROOT)"
  echo "Zig $("$toolchain/bin/zig" version) $toolchain"
  echo "musl $(cut -d '"' -f 2 "$musl/src/internal/version.h") $musl"
  for target in "${TARGETS[@]}"; do
    go_for "$target" list -deps -f "$format" ./cmd/gossip-price
  done | sort -u | while read -r module version package root; do
    echo "$module $version $root"
    while [ "$package" != "$root" ]; do
      echo "$module $version $package"
      package=$(dirname "$package")
    done
  done | sort -u
  go list -m -f 'libsecp256k1 go-ethereum@{{.Version}} {{.Dir}}/crypto/secp256k1/libsecp256k1' \
    github.com/ethereum/go-ethereum
}

# identify prints the names of the licenses in a file. It ignores the GPL, whose text is included only because
# the LGPL refers to it.
identify() {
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

# licenses reads the output of linked. It prints this project's license, the list of modules, and their licenses.
licenses() {
  local module version dir file hash list
  local -A names=() texts=() users=()
  while read -r module version dir; do
    names["$module $version"]+=' ' # record modules without a license file too, so that they fail below
    while read -r file; do
      names["$module $version"]+="$(identify "$file") "
      hash=$(sha256sum <"$file")
      texts[$hash]=$file
      [[ " ${users[$hash]:-} " == *" $module "* ]] || users[$hash]+="${users[$hash]:+ }$module"
    done < <(find "$dir" -maxdepth 1 -type f -not -name '*.go' \
      \( -iname '*licen[cs]e*' -o -iname 'copying*' -o -iname copyright -o -iname 'notice*' -o -iname 'patents*' \) | sort)
  done

  cat LICENSE - <<'END'

The gossip-price binaries contain the modules below. Run `go mod download` to get their source code. To link a
different version of a module, such as the LGPL-3.0 library go-ethereum, add a "replace" line to go.mod and rebuild.
Only the Linux binaries contain libsecp256k1 (from go-ethereum), musl and Zig's compiler runtime (both from Zig).
The embedded contracts contain compiled code from OpenZeppelin Contracts (OpenZeppelin Community, MIT).

END
  for module in "${!names[@]}"; do
    list=$(tr -s ' ' '\n' <<<"${names[$module]}" | sort -u | xargs)
    [ -n "$list" ] || die "$module has an unknown license: review it, then add a pattern for it to identify()"
    printf '%s: %s\n' "$module" "${list// /, }"
  done | sort
  for hash in "${!texts[@]}"; do
    printf '%s\t%s\n' "${users[$hash]}" "${texts[$hash]}"
  done | sort | while IFS=$'\t' read -r list file; do
    printf '\n\n======== %s\n\n' "$list"
    cat "$file"
  done
}

# pack_client packs the TypeScript client, with the release's version if it has one: pack_client CLONE VERSION
pack_client() (
  cd "$1/deploy/typescript"
  npm ci --ignore-scripts --no-audit --no-fund --loglevel warn
  [[ $2 != v* ]] || npm version --no-git-tag-version --allow-same-version "$2"
  npm pack --loglevel warn
  mv "gossip-price-$(node -p 'require("./package.json").version').tgz" "$OLDPWD/dist/gossip-price-client.tgz"
) >&2

# python_version converts a tag to a version that pip accepts: v1.2.3 to 1.2.3, v1.2.3-rc.1 to 1.2.3rc1, and any
# prerelease that Python has no name for, such as v1.2.3-test, to 1.2.3.dev0.
python_version() { sed -E 's/^v//; s/^([0-9.]+)-(alpha|beta|rc)\.?([0-9]*)$/\1\2\3/; s/-.*/.dev0/' <<<"$1"; }

# build_wheel builds the Python client, with the release's version if it has one: build_wheel CLONE VERSION DIRECTORY
build_wheel() (
  [ -d "$tmp/python" ] || conda_install "$tmp/python" "${WHEEL_TOOLS[@]}"
  cd "$1/deploy/python"
  [[ $2 != v* ]] || sed -i "s/^version = .*/version = \"$(python_version "$2")\"/" pyproject.toml
  env -i HOME="$tmp" SOURCE_DATE_EPOCH="$(git log -1 --format=%ct)" "$tmp/python/bin/python" -c \
    'import sys, setuptools.build_meta as backend; backend.build_wheel(sys.argv[1])' "$3" >"$tmp/wheel.log" 2>&1 ||
    die "building the wheel failed: $(cat "$tmp/wheel.log")"
)

check() {
  local clone file wheel=gossip_price-1.2.3rc1-py3-none-any.whl
  need_toolchain
  linked | licenses >/dev/null
  for clone in a b; do
    build "$tmp/$clone" "${TARGETS[0]}" "$tmp/$clone.binary"
    build_wheel "$tmp/$clone" v1.2.3-rc.1 "$tmp/$clone.dist"
  done
  cmp "$tmp"/{a,b}.binary || die "the build is not reproducible: the binary depends on the build directory"
  cmp "$tmp"/{a,b}.dist/"$wheel" || die "the build is not reproducible: two builds of $wheel differ"
  "$tmp/python/bin/python" -m zipfile --extract "$tmp/a.dist/$wheel" "$tmp/wheel"
  for file in gossip_price.py gossip_price-stubs/__init__.pyi gossip_price-1.2.3rc1.dist-info/licenses/LICENSE; do
    [ -s "$tmp/wheel/$file" ] || die "$file is missing from the wheel"
  done
  say "builds in two directories are identical ($SECONDS s)"
}

release() {
  local target annotated version
  [ -z "$(git status --porcelain)" ] || die "there are uncommitted changes: commit or remove them"
  annotated=$(git for-each-ref --points-at HEAD --format='%(objecttype) %(refname:short)' refs/tags |
    sed -n 's/^tag //p')
  # Go would use an annotated tag as the version, but scripts/version.sh can't always resolve one.
  [ -z "$annotated" ] ||
    die "tag $annotated is annotated; replace it with a lightweight tag: git tag -f $annotated $annotated^{}"
  [[ $(sh scripts/version.sh) == v* ]] ||
    say "this commit has no v0.x.y or v1.x.y tag, so the binaries will report the commit hash as their version"
  need_toolchain
  need npm npm
  rm -rf dist
  mkdir dist
  linked | licenses >dist/LICENSES.txt
  cp deploy/pkcs11-sign.sh dist/
  for target in "${TARGETS[@]}"; do
    say "$target"
    build "$tmp/clone" "$target" "$PWD/dist/gossip-price-${target/\//-}"
  done
  version=$(go version -m "dist/gossip-price-${TARGETS[0]/\//-}" | awk '$1 == "mod" { print $3 }')
  version=$(sed -E 's/^v.+[-.][0-9]{14}-//' <<<"$version") # shorten a pseudo-version, as the program does
  pack_client "$tmp/clone" "$version"
  build_wheel "$tmp/clone" "$version" "$PWD/dist"
  (cd dist && sha256sum -- * >"$tmp/sums" && mv "$tmp/sums" SHA256SUMS)
  say "built $version in dist/ with $(go env GOVERSION) in $SECONDS s"
}

case ${1:-} in
  --check) check ;;
  '') release ;;
  *) die "usage: scripts/release.sh [--check]" ;;
esac
