#!/usr/bin/env bash
# Runs a benchmark and prints the results as Markdown tables. Linux only. See docs/internals/benchmarks.md.
# It exits with 1 if a result misses its target. "The release" is 4d813ca, and the checkout must be no worse than it.
# usage: scripts/bench.sh cost [FLAG...]
#          CPU, traffic and latency per signed price, and throughput under overload. -h lists the flags.
#        scripts/bench.sh members [-members 4,16,31] [-seeds 3] [-only SCENARIO]
#          Traffic, CPU, delivery and delay by network size, compared with the release. The scenarios are idle,
#          healthy, "third down", "5% loss", "half cut" and "behind NAT". It takes about 25 minutes.
#        scripts/bench.sh age [PATTERN]
#          Cost of signing, a restart, a backlog, the status page and a mirror, with ten times the history.
#        scripts/bench.sh month [-days N]
#          Memory, goroutines and journal of four nodes, a relay and a mirror over a simulated month. It takes 15 minutes.
#        scripts/bench.sh load [-pairs N] [-interval DURATION] [-duration DURATION]
#          Sustained load on five nodes and Postgres. The default is 1,000 prices per second for 10 minutes.
#        scripts/bench.sh idle [-duration DURATION]
#          Memory and CPU of idle nodes, compared with a bare libp2p host.
#        scripts/bench.sh table [ROWS]
#          Query times on a large table. The default of 10 million rows needs 40 GB in /tmp.
#        scripts/bench.sh candles [-days N] [-runs N] [-partition]
#          Cold candles and the Month chart on Postgres, compared with the release, 20 requests at once, and the
#          size of the index. The default of 30 days of 20 pairs needs 8 GB in /tmp.
#        scripts/bench.sh read [-rows N] [-runs N]
#          Time and memory of verify, mirror and prices --all, compared with the release. The default of
#          100,000 rows needs 4 GB in /tmp.
#        scripts/bench.sh mirror [ROWS]
#          One run of the read benchmark, by default with a million rows, which needs ten times the space.
#        scripts/bench.sh crises DIR [TABLE [NAME=VALUE...]]
#          Rounds lost, gaps and price errors with the defaults and the onchain preset, on the recordings in DIR.
#          Each is a .csv file with a time column and a price column for each of two to seven exchanges.
#          TABLE selects one table: recordings, sources (faulty exchanges) or nodes (faults that differ from node to
#          node). The settings change the preset, as in GP_QUORUMTOLERANCE=10%.
#        scripts/bench.sh relay [crash|bidding]
#          Delay and cost of getting prices on chain: in a generated crash while gas spikes, and in a dozen scenarios
#          with faulty providers and misleading fees.
#        scripts/bench.sh relay fees DIR
#          Delay and cost of the relay's bids on the fee recordings in DIR, compared with the release.
#          It fails if the results differ, unless a row is better and none is worse.
#          parseRecording in node/relay/internal/sender/replay_test.go describes how to record fees.
#        scripts/bench.sh input
#          Parsing cost of each kind of input: at its typical size, at ten times that, and over its limit.
#        scripts/bench.sh start [FLAG...]
#          Time from 'go run' of a devnet to its first price, with cold and warm Go caches.
#
# The methods behind the figures in docs/internals/benchmarks.md, which need an idle machine:
#
# crises  The faults are added to the hour in which a recording's exchanges differ most, or to 48 hours if it is
#         hourly. The published tables take two hours of CPU time. Times must be evenly spaced, in RFC 3339.
#         Three or four recorded exchanges stand in for the first configured sources. Only the generated crash has
#         all seven, and USDT conversion. A last trade is held for up to ten minutes. October 2025 includes a futures
#         contract and a thin book, and one USDC column is derived from BTC prices. A sample that lasts a round or
#         longer gets one attempt, in which all nodes see the same prices, so gaps in hourly recordings are upper
#         bounds. The nodes table models seven exchanges, evenly spaced between a recording's first and last column,
#         and skips recordings with less than one sample per round.
#         The recordings come from public GitHub repositories. The hourly ones are CryptoDataDownload's. March 2023
#         is from PrashanthBhaskara/IAQF2026, cl8550-crypto/iaqf_analysis, JonasWooh/IAQF_Temp and nl2992/IAQF_2026,
#         and October 2025 from aaronwu2017/TheGlory.
# relay   Four nodes and two relays run in virtual time, on go-ethereum's EVM and mempool. The price falls by 40% and
#         recovers within 30 minutes. The base fee rises from 5 to 100 gwei, blocks require a tenth of it as a tip,
#         and one relay is killed at the bottom. A move is a change of 0.5% in the exchanges' median. Its delay lasts
#         until consumers read a price observed after it, or within 0.5% of one.
#         In the bidding scenarios, one relay pushes prices that move in every round, and a delay runs from the start
#         of a round. They last 10 minutes with 20 pairs, or 20 to 75 minutes with two. All run on go-ethereum, with
#         the block time and fees of the chain that they are named after.
#         On recorded fees, a new sender starts a push at every block but the first and last 20, and polls once per
#         block. A replacement needs 10% more, and an empty block includes nothing. The RPC's suggestion imitates
#         Geth's, and is at least 0.001 gwei on Base and Optimism. A push that is unmined when the recording ends
#         counts with its delay so far, and without a price. The recordings come from the GitHub repositories
#         status-im/go-wallet-sdk (October 2025), krzhang/camcos (September 2022),
#         daniel-sutd/transaction-fees-on-a-honeymoon (August 2021) and upavloff/taiko-fee-analysis (May 2022).
# idle    Four nodes and a bootstrap node run 10-minute rounds, and are measured after six minutes. The figure is
#         anonymous memory, not RSS.
# load    Every row is verified at the end. CPU and memory include the bootstrap node, and exclude Postgres. The two
#         memory figures describe the first and the last third of the run.
# cost    The quorum is three, and rounds last a second. Each node has a full journal in memory: 48 hours of generated
#         certificates. Each one-minute run includes a certificate sync. Traffic is TCP payload. "-only steady" runs
#         networks with new and full journals at the same time, and compares their CPU time.
#         "-only large" runs 16 members with new journals, a quorum of 11, 20 pairs and 15-second rounds.
# members Complete nodes run in virtual time, with QUIC on 20 Mbit/s links, one SQLite database and a quorum of over
#         two thirds. They start within a few seconds, and find each other through the first one. Each seed measures
#         one minute, and its fault begins a second before the first round. A chain through all members is never cut.
#         Traffic is the UDP payload that running nodes send. CPU includes the simulator. Gossipsub picks its meshes
#         at random, so a seed doesn't repeat exactly. If a target is missed by one delivery, try more seeds.
# age     Figures are medians of five runs. The smaller history is 4.8 hours of journal for signing and for a node's
#         restart, 4 monthly partitions for a backlog of 4,000 prices and for the uncached status page, and 5,000
#         rows for a mirror's restart.
# month   One process runs everything, with the default settings and SQLite. The clock skips all but 15 seconds of each
#         round. The heap grows until each node has buffered 4,096 events for /v1/stream. A journal's size includes
#         its write-ahead log. A small leak in a periodic task could go unnoticed, and SQLite's memory isn't measured.
# table   The rows have 3-second rounds. Times are medians of 50 runs, except for the first read.
# candles The rows have 15-second rounds, and the width of three signatures and a proof, but aren't signed. The
#         release reads the table, and then the checkout migrates and reads the same table. The newest 20,000 rows
#         aren't vacuumed. Before each reading, Postgres and the node restart, and the database's files are evicted
#         from the page cache. Times cover all pages, and are medians of three pairs. The chart is reloaded until it
#         is complete. Inserts fill index pages less than a build does, so the index is measured on a day of them.
# read    Each row has three signatures, and times are medians of three runs. The command shares the two cores with
#         Postgres 15 and an HTTP source of its own version. mirror mostly waits for the database's inserts.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

# measure runs a test and prints its tables: measure TEST PACKAGE [ARGUMENT...]
measure() { table go test -tags slow -count 1 -timeout 3h -v -run "$@"; }

# compare_sizes turns the output of BenchmarkInputKIND/SIZE into a table, using the fastest run of each.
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
      print "| Input | Typical size: time; allocated | 10x the size: time; allocated | Over the limit: time to reject |"
      print "|---|---|---|---|"
      for (i = 1; i <= count; i++) {
        k = kinds[i]
        printf "| %s | %.2f ms; %.2f MiB | %.1f x; %.1f x | %s |\n", k, ns[k, "usual"] / 1e6, bytes[k, "usual"] / 2^20,
          ns[k, "tenfold"] / ns[k, "usual"], bytes[k, "tenfold"] / bytes[k, "usual"],
          (k, "beyond") in ns ? sprintf("%.1f ms", ns[k, "beyond"] / 1e6) : "no limit"
      }
    }'
}

# first_price runs a devnet the way the README does, and prints a row with the seconds to its first price:
# first_price TITLE DIRECTORY [FLAG...]
first_price() {
  local begin=$SECONDS line started='' priced=''
  while read -r line; do
    started=${started:-$((SECONDS - begin))}
    if [[ $line == *'Z  ETH-USD '* ]]; then priced=${priced:-$((SECONDS - begin))}; fi
  done < <(env -u GP_DATABASEURL go run -v -debug-actiongraph="$2.json" ./cmd/gossip-price devnet --data "$2" \
    --prices global/source/eth-usd-coinbase-1m.csv --api 127.0.0.1:0 --duration 20s "${@:3}" 2>"$2.log")
  [ -n "$priced" ] || die "the devnet signed no price: $(tail -n 20 "$2.log")"
  echo "| $1 | $started s | $priced s |"
}

# costliest_modules prints a build's CPU time by module, from Go's action graph: costliest_modules FILE
costliest_modules() {
  echo '| Module | Packages | Build CPU time |'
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

# measure_start uses temporary Go caches, so that the user's caches are left alone.
measure_start() {
  tmp=$(mktemp -d)
  trap 'rm -rf "$tmp"' EXIT
  export GOMODCACHE=$tmp/modules GOCACHE=$tmp/cache GOFLAGS="$GOFLAGS -modcacherw"
  say "downloading and building all modules, which takes several minutes"
  echo '| Go caches | Time to first output | Time to first price |'
  echo '|---|---|---|'
  first_price cold "$tmp/cold" "$@"
  first_price warm "$tmp/warm" "$@"
  echo
  costliest_modules "$tmp/cold.json"
}

# replay_fees replays recorded fees with the release's bidding code, and then with the checkout's: replay_fees DIRECTORY
replay_fees() {
  local package=node/relay/internal/sender test='^TestBiddingMatchesOrBeatsBaseline$' commit baseline
  commit=$(latest_release)
  baseline=$(scripts/checkout.sh "$commit")
  tmp=$(mktemp -d -p /dev/shm) # every bid syncs the spending file
  trap 'rm -rf "$tmp"' EXIT
  export TEST_FEES=$1 TEST_FEES_SCRATCH=$tmp
  say "comparing the checkout with $commit"
  (cd "$baseline" && TEST_FEES_IS_BASELINE=1 measure "$test" ./$package)
  measure "$test" ./$package
}

case ${1:-} in
  cost) exec go run ./test/cost "${@:2}" ;;
  members)
    say "a row of 31 members takes about a minute per seed"
    measure '^TestNetworksKeepUpWithBaseline$' ./test/scale -args -seeds 3 "${@:2}"
    ;;
  age)
    need_postgres
    echo '| Operation | History when new | New | With ten times the history | Ratio |'
    echo '|---|---|---|---|---|'
    measure "${2:-.}" ./test/age
    ;;
  month)
    CGO_ENABLED=0 table go test -vet=off -tags slow,faketime -ldflags=-checklinkname=0 -timeout 0 -run '^$' \
      -bench Month -benchtime 1x -exec 'env GOMAXPROCS=1 GOGC=400 GODEBUG=gcshrinkstackoff=1 TMPDIR=/dev/shm' \
      ./test/month -args "${@:2}"
    ;;
  load)
    need_postgres
    measure '^TestSustainedLoadStoresEveryPriceOnce$' ./test/load -args -- "${@:2}"
    ;;
  idle) measure '^TestIdleNodeCostStaysNearBareLibp2p$' ./test/load -args -- "${@:2}" ;;
  table)
    need_postgres
    TEST_ROWS=${2:-10000000} measure '^TestLarge' ./consensus/store
    ;;
  candles)
    need_postgres
    measure '^TestColdCandlesKeepUpWithBaseline$' ./test/load -args -- "${@:2}"
    ;;
  read)
    need_postgres
    measure '^TestReadCommandsKeepUpWithBaseline$' ./test/load -args -- "${@:2}"
    ;;
  mirror) exec scripts/bench.sh read -rows "${2:-1000000}" -runs 1 ;;
  crises)
    usage="usage: scripts/bench.sh crises DIR [recordings|sources|nodes [NAME=VALUE...]]"
    TEST_CRISES=$(cd "$OLDPWD" && [ -n "${2:-}" ] && cd "$2" && pwd) || die "$usage"
    [[ ${3:-nodes} =~ ^(recordings|sources|nodes)$ ]] || die "$usage"
    export TEST_CRISES TEST_CRISES_SETTINGS="${*:4}" GOGC=400
    say "expect about five minutes per day of one-minute samples, and four more per recording for the faults"
    measure "^TestPresetKeepsPricingThroughRecordings\$/${3:-}" ./test/crises | sed -u 's/^| Added/\n&/'
    ;;
  relay)
    usage="usage: scripts/bench.sh relay [crash|bidding|fees DIR]"
    if [ "${2:-}" = fees ]; then
      recordings=$(cd "$OLDPWD" && [ -n "${3:-}" ] && cd "$3" && pwd) || die "$usage"
      replay_fees "$recordings"
      exit
    fi
    [[ ${2:-crash} =~ ^(crash|bidding)$ ]] || die "$usage"
    status=0
    [ "${2:-}" = bidding ] || measure '^TestCrashReachesConsumersInTime$' ./node/relay || status=1
    echo
    [ "${2:-}" = crash ] || measure '^TestBiddingIsNeitherSlowNorCostly$' ./node/relay || status=1
    exit "$status"
    ;;
  input)
    say "this takes about three minutes"
    go test -p 1 -run '^$' -bench '^BenchmarkInput' -benchmem -count 3 ./cmd/... ./consensus/roster ./global/... | compare_sizes
    ;;
  start) measure_start "${@:2}" ;;
  *)
    benchmarks='cost|members|age|month|load|idle|table|candles|read|mirror|crises|relay|input|start'
    die "usage: scripts/bench.sh $benchmarks [ARGUMENT...]"
    ;;
esac
