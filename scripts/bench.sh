#!/usr/bin/env bash
# Measures what prices cost, and prints tables: 1,000 a second through five nodes and a PostgreSQL, for 10 min; and nodes that have
# nothing to do, beside the bare libraries; large tables; and large input. Linux only.
# usage: scripts/bench.sh cost [FLAG..]   CPU, bytes and time of a signed price, and overload, beside what is wanted; -h lists the flags
#        scripts/bench.sh load [-pairs N] [-interval TIME] [-duration TIME]
#        scripts/bench.sh idle [-duration TIME]
#        scripts/bench.sh table [ROWS]    what nodes and readers ask of a price store with 10 million rows; takes 40 GB in /tmp
#        scripts/bench.sh input           files and lists of the usual size, of ten times that, and beyond their limit
#        scripts/bench.sh start [FLAG..]  from 'go run' of a devnet to a price, with empty and filled caches
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

# measure runs a test and prints its tables: measure TEST PACKAGE [ARGUMENT..]
measure() { table go test -tags slow -count 1 -timeout 3h -v -run "$@"; }

# compare_sizes turns the lines of the benchmarks BenchmarkInputKIND/SIZE into a table. Of several runs the fastest counts.
compare_sizes() {
  awk '
    /^(FAIL|--- FAIL|panic)/ { print > "/dev/stderr" }
    /^BenchmarkInput.*ns\/op/ {
      split(substr($1, length("BenchmarkInput") + 1), name, "[/-]")
      kind = name[1]; size = name[2]
      if (!(kind in seen)) { seen[kind]; kinds[++count] = kind }
      if (!((kind, size) in ns) || $3 < ns[kind, size]) ns[kind, size] = $3
      bytes[kind, size] = $5
    }
    END {
      print "| input | usual size: time; allocated | ten times the size: time; allocated | beyond the limit: refused after |"
      print "|---|---|---|---|"
      for (i = 1; i <= count; i++) {
        k = kinds[i]
        printf "| %s | %.2f ms; %.2f MiB | %.1f x; %.1f x | %s |\n", k, ns[k, "usual"] / 1e6, bytes[k, "usual"] / 2^20,
          ns[k, "tenfold"] / ns[k, "usual"], bytes[k, "tenfold"] / bytes[k, "usual"],
          (k, "beyond") in ns ? sprintf("%.1f ms", ns[k, "beyond"] / 1e6) : "no limit"
      }
    }'
}

# first_price runs a devnet as README does, and prints a row with the seconds until its first price:
# first_price TITLE FOLDER [FLAG..]
first_price() {
  local begin=$SECONDS line started='' priced=''
  while read -r line; do
    started=${started:-$((SECONDS - begin))}
    if [[ $line == *'signed by'* ]]; then priced=${priced:-$((SECONDS - begin))}; fi
  done < <(env -u GP_DATABASEURL go run -v -debug-actiongraph="$2.json" ./cmd/gossip-price devnet --data "$2" \
    --prices global/source/eth-usd-coinbase-1m.csv --api 127.0.0.1:0 --duration 20s "${@:3}" 2>"$2.log")
  [ -n "$priced" ] || die "the devnet signed no price: $(tail -n 20 "$2.log")"
  echo "| $1 | $started s | $priced s |"
}

# costliest_modules prints the CPU time of a build by module, from Go's action graph: costliest_modules FILE
costliest_modules() {
  echo '| module | packages | CPU of the build |'
  echo '|---|---|---|'
  go list -deps -f '{{.ImportPath}} {{with .Module}}{{.Path}}{{else}}std{{end}}' ./cmd/gossip-price | awk '
    NR == FNR { module[$1] = $2; packages[$2]++; packages["all"]++; next }
    { gsub(/[",]/, "") }
    $1 == "Mode:" { mode = $2 }
    $1 == "Package:" { name = mode == "link" ? "linking" : module[$2] }
    $1 ~ /^Cmd(User|Sys):$/ && name != "" { ns[name] += $2; ns["all"] += $2 }
    END { for (name in ns) printf "| %s | %d | %.0f s |\n", name, packages[name], ns[name] / 1e9 }
  ' - "$1" | sort -t '|' -k 4 -rn | sed -n 1,16p
}

# measure_start uses Go caches of its own, so the user's caches stay as they are.
measure_start() {
  folder=$(mktemp -d)
  trap 'rm -rf "$folder"' EXIT
  export GOMODCACHE=$folder/modules GOCACHE=$folder/cache GOFLAGS="$GOFLAGS -modcacherw"
  say "this downloads and builds all modules, which takes minutes"
  echo '| Go caches | until the first line of the devnet | until the first price |'
  echo '|---|---|---|'
  first_price empty "$folder/cold" "$@"
  first_price filled "$folder/warm" "$@"
  echo
  costliest_modules "$folder/cold.json"
}

case ${1:-} in
  cost) exec go run ./test/cost "${@:2}" ;;
  load)
    need_postgres
    measure '^TestLoad$' ./test/load -args -- "${@:2}"
    ;;
  idle) measure '^TestIdle$' ./test/load -args -- "${@:2}" ;;
  table)
    need_postgres
    TEST_ROWS=${2:-10000000} measure '^TestLarge' ./consensus/store
    ;;
  input)
    say "this takes about three minutes"
    go test -p 1 -run '^$' -bench '^BenchmarkInput' -benchmem -count 3 ./cmd/... ./consensus/roster ./global/... | compare_sizes
    ;;
  start) measure_start "${@:2}" ;;
  *) die "usage: scripts/bench.sh cost|load|idle|table|input|start [ARGUMENT..]" ;;
esac
