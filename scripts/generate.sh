#!/usr/bin/env bash
# Generates consensus/wire/wire.pb.go from wire.proto. It needs protoc.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

need protoc protobuf-compiler
bin=$(mktemp -d)
trap 'rm -rf "$bin"' EXIT
go build -o "$bin/" google.golang.org/protobuf/cmd/protoc-gen-go
PATH=$bin:$PATH protoc --go_out=. --go_opt=module="$(go list -m)" consensus/wire/wire.proto
