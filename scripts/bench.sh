#!/usr/bin/env bash
# Measures what prices cost, and prints tables: 1,000 a second through five nodes and a PostgreSQL, for 10 min; and nodes that have
# nothing to do, beside the bare libraries; large tables; and large input. Linux only.
# usage: scripts/bench.sh load [-pairs N] [-interval TIME] [-duration TIME]
#        scripts/bench.sh idle [-duration TIME]
#        scripts/bench.sh table [ROWS]    what nodes and readers ask of a price store with 10 million rows; takes 40 GB in /tmp
#        scripts/bench.sh input           files and lists of the usual size, of ten times that, and beyond their limit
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

case ${1:-} in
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
  *) die "usage: scripts/bench.sh load|idle|table|input [ARGUMENT..]" ;;
esac
