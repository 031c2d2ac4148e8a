#!/usr/bin/env bash
# Runs the code blocks of the README and the manual exactly as written, in a sandbox: the users, files,
# addresses and ports that they create disappear afterward. Requires root on Linux, PostgreSQL, openssl, curl
# and jq, but no network.
# usage: test/docs/follow.sh
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh

# enter reruns this script in new namespaces, on an overlay of the root file system. It exits with 77 if that
# is not permitted, as in some containers.
enter() {
  unshare --mount --net --pid --fork bash -euc 'mount --make-rprivate / && mount -t tmpfs machine /mnt && mkdir /mnt/{new,work,root} &&
    mount -t overlay machine -o lowerdir=/,upperdir=/mnt/new,workdir=/mnt/work /mnt/root' ||
    { say "NOT RUN: mounting an overlay file system is not permitted here" && exit 77; }
  # The sandbox has no network, so it shares Go's caches, wherever they are.
  GOCACHE=$(go env GOCACHE) GOMODCACHE=$(go env GOMODCACHE)
  export GOCACHE GOMODCACHE
  # shellcheck disable=SC2016 # expanded by the inner shell
  exec unshare --mount --net --pid --fork --kill-child bash -euc '
    mount --make-rprivate /
    mount -t tmpfs machine /mnt
    mkdir /mnt/{new,work,root}
    mount -t overlay machine -o lowerdir=/,upperdir=/mnt/new,workdir=/mnt/work /mnt/root
    cd /mnt/root
    mount -t tmpfs tmp tmp
    for shared in dev "$GOCACHE" "$GOMODCACHE"; do mkdir -p "./$shared" && mount --rbind "/$shared" "./$shared"; done
    mount -t proc proc proc
    cp -a --no-preserve=ownership "$OLDPWD" tmp/gossip-price # git rejects a repository owned by another user
    ip link set lo up
    exec chroot . env -i HOME=/root PATH="$PATH" LANG=C.UTF-8 GOCACHE="$GOCACHE" GOMODCACHE="$GOMODCACHE" \
      bash /tmp/gossip-price/test/docs/follow.sh inside'
}

# prepare writes a code block to /tmp/block: prepare FILE TEXT
# It replaces the manual's example dates with times around now, for which the test network has prices, and the
# example members and round length with the test network's.
prepare() {
  say "$1: $2"
  block "$1" "$2" | sed -E "s/2026-11-27([T ])18:34/$(date -u +%F)\\1$(date -u -d '1 minute' +%H:%M)/; s/2026-11-(01|27)/$(date -u -d yesterday +%F)/
    s/--at [+]2h/--at +30s/; s/--interval 10m/--interval 10s/
    s|https://alpha.example|http://127.0.0.1:9001|; s|https://beta.example|http://127.0.0.1:9002|
    s|https://gamma.example|http://127.0.0.1:9003|
    s/2026-(12-01|11-28)/$(date -u -d tomorrow +%F)/" >/tmp/block
}

# follow runs a code block, with psql if it is SQL: follow FILE TEXT
follow() {
  prepare "$1" "$2"
  case $2 in
    CREATE* | SELECT*) psql --quiet --set ON_ERROR_STOP=1 --file /tmp/block ;;
    *)
      # shellcheck disable=SC1091 # sourced, so that its exports persist
      . /tmp/block
      ;;
  esac
}

# follow_for runs a block that keeps running or fails on purpose, interrupts it after SECONDS, and checks that
# its output contains WORD: follow_for SECONDS WORD FILE TEXT
follow_for() {
  prepare "$3" "$4"
  timeout --signal INT --kill-after 20 "$1" bash -e /tmp/block >/tmp/output 2>&1 || true
  grep -q "$2" /tmp/output || die "the output does not contain $2: $(cat /tmp/output)"
}

# follow_in_background starts a block that is a single command, whose process ID is then in $!.
follow_in_background() {
  prepare "$1" "$2"
  bash -c "exec $(cat /tmp/block)" &
}

# server starts PostgreSQL at db.example, with TLS.
server() {
  {
    openssl req -x509 -newkey rsa:2048 -nodes -keyout ca.key -out ca.pem -days 1 -subj /CN=authority
    openssl req -newkey rsa:2048 -nodes -keyout db.key -out db.csr -subj /CN=db.example
    openssl x509 -req -in db.csr -CA ca.pem -CAkey ca.key -CAcreateserial -days 1 -out db.pem \
      -extfile <(echo subjectAltName=DNS:db.example)
    echo OWNER_PASSWORD >password
    install -d -m 0700 -o nobody /srv/primary
    runuser -u nobody -- "$TEST_POSTGRESBIN/initdb" -D /srv/primary -U postgres -A scram-sha-256 --pwfile=password -E UTF8 --no-sync
    install -m 0600 -o nobody -t /srv/primary db.key db.pem
    printf '%s\n' 'ssl = on' "ssl_cert_file = 'db.pem'" "ssl_key_file = 'db.key'" "unix_socket_directories = ''" \
      >>/srv/primary/postgresql.conf
  } >/tmp/server.log 2>&1 || die "create the database: $(cat /tmp/server.log)"
  runuser -u nobody -- "$TEST_POSTGRESBIN/postgres" -D /srv/primary -p 5432 >/tmp/primary.log 2>&1 &
  wait_for 30 "the database accepts connections" pg_isready --quiet --host db.example --port 5432
}

# node runs a node the way the systemd unit does, on its own IP address: node SETTINGS ADDRESS API_PORT
node() {
  (
    unset GP_DATABASEURL # the owner's URL, which a node must not inherit
    set -a
    # shellcheck disable=SC1090,SC1091,SC2034
    . /etc/gossip-price/network.env && . "$1"
    # shellcheck disable=SC2034 # exported
    GP_DATADIR=/var/lib/gossip-price/$2 GP_CONNECTIONADDR=/ip6/$2/tcp/8000 GP_APIADDR=127.0.0.1:$3
    exec runuser -u gossip-price -- gossip-price
  ) >"/tmp/$2.log" 2>&1 &
}

# add_machine gives a node an IP address and a host name: add_machine NUMBER
add_machine() {
  ip address add "2001:db8::$1/128" dev lo nodad
  echo "2001:db8::$1 node$1.example" >>/etc/hosts
}

has_prices() { gossip-price prices --network acme | grep -q ETH-USD; }

has_signed() { gossip-price prices --json | grep -i "$1" >/dev/null; }

# change_members replaces node1 with node5 while the other nodes keep running.
change_members() {
  follow docs/guides/members.md 'gossip-price org change acme --add' >/tmp/output
  cp acme/roster.txt .
  follow docs/guides/members.md 'install -m 0644 roster.txt'
  grep 'GP_NODEDATABASEURL=' /tmp/output | bash -e
  add_machine 5
  node acme/node5.env 2001:db8::5 9004
  wait_for 120 "node5 signs" has_signed "$(awk '/# node5/ { print $1 }' roster.txt)"
  gossip-price prices --url http://127.0.0.1:9004 >/dev/null
  gossip-price prices --all --json | gossip-price verify --signers roster.txt >/dev/null
}

# expect prints /tmp/output, and checks that a line of it matches each pattern: expect PATTERN...
expect() {
  local pattern
  cat /tmp/output
  for pattern; do grep -q -- "$pattern" /tmp/output || die "the output does not contain $pattern"; done
}

# has_rows reports whether at least COUNT rows meet an SQL condition: has_rows COUNT [CONDITION]
has_rows() { [ "$(psql -Atc "SELECT count(*) FROM prices WHERE ${2:-true}")" -ge "$1" ]; }

serves_since() { gossip-price prices --url "$1" --from "$2" 2>/dev/null | grep ETH-USD >/dev/null; }

# mirrors follows the guide to mirrors.
mirrors() {
  local pid
  follow docs/guides/mirror.md 'gossip-price mirror --from http' >/tmp/output
  expect ' [1-9][0-9]* stored, 0 already present, 0 invalid'
  createdb mirror
  (follow docs/guides/mirror.md 'export GP_DATABASEURL=postgres://acme_mirror') >/tmp/output
  PGDATABASE=mirror has_rows "$(grep -c ETH-USD month.csv)" || die "the export was not loaded: $(cat /tmp/output)"

  follow_in_background docs/guides/mirror.md 'gossip-price mirror --follow' >/tmp/mirror.log 2>&1
  pid=$!
  wait_for 60 "the mirror serves a new price" serves_since http://127.0.0.1:9100 "$(date +%s)"
  follow docs/guides/mirror.md 'gossip-price healthcheck' >/tmp/output
  expect '^ok  sources' '^ok  store' '^ok  rows' '^ok  price' '^ok  roster'
  diff <(curl -s http://127.0.0.1:9100/metrics | grep -o '^gossip_price_mirror_\w*' | sort -u) \
    <(grep -o 'gossip_price_mirror_\w*' docs/reference/metrics.md | sort -u)
  kill "$pid"
  wait "$pid"
  grep -q 'history copied' /tmp/mirror.log
}

# restore_and_compare restores a database from a peer, deletes a row from it, and finds that row in an audit.
restore_and_compare() {
  local url=postgres://postgres:OWNER_PASSWORD@db.example/restored pid round port
  createdb restored
  GP_NODEDATABASEURL=postgres://restored:NODE_PASSWORD@db.example/restored gossip-price migrate --database "$url" >/dev/null
  url=postgres://restored:NODE_PASSWORD@db.example/restored
  GP_DATABASEURL=$url follow docs/guides/database.md 'gossip-price mirror' >/tmp/output
  PGDATABASE=restored has_rows 3 || die "the rows were not restored: $(cat /tmp/output)"

  # Beta is a mirror that serves this database. With --since, it doesn't copy the deleted row again.
  round=$(psql -d restored -Atc "DELETE FROM prices WHERE id = (SELECT id FROM prices ORDER BY round_time OFFSET 1 LIMIT 1)
    RETURNING to_char(round_time AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SSZ')" --quiet)
  gossip-price mirror --follow --from http://127.0.0.1:9002 --signers roster.txt --network acme --database "$url" \
    --since "$(($(date -d "$round" +%s) + 1))" --addr 127.0.0.1:9100 >/tmp/mirror.log 2>&1 &
  pid=$!
  wait_for 60 "beta serves a new price" serves_since http://127.0.0.1:9100 "$(date +%s)"
  for port in 9001 9100; do # verify fails, because both have a gap before the network started
    gossip-price prices --url "http://127.0.0.1:$port" --since 1h --csv | gossip-price verify --signers roster.txt \
      --network acme --complete --pairs ETH-USD --from -1h --to now --interval 10s >"audit-$port.txt" || true
  done
  grep "^GAP .* $round to $round, rounds without a price: 1$" audit-9100.txt || die "no gap at $round: $(cat audit-9100.txt)"
  ! grep "^GAP .* $round to" audit-9001.txt || die "the intact database has the gap too"
  kill "$pid"
  wait "$pid"
}

# hosted applies a provider's defaults, and then the remedies.
hosted() {
  local reader=postgres://reader:READER_PASSWORD@db.example/gossip_price
  psql --quiet -c 'CREATE ROLE anon; GRANT ALL ON prices TO anon; ALTER TABLE prices ENABLE ROW LEVEL SECURITY'
  gossip-price migrate >/tmp/output 2>&1
  expect 'CREATE POLICY .* TO acme_node2' 'warning: role anon has' 'warning: row-level security .* role reader'
  grep -o 'REVOKE .* FROM anon' /tmp/output | psql --quiet --set ON_ERROR_STOP=1
  ! gossip-price prices --database "$reader" >/tmp/output 2>&1 || die "hidden rows were not reported"
  expect 'row-level security may hide'
  follow docs/guides/database.md 'CREATE POLICY'
  GP_DATABASEURL=$reader has_prices
  psql --quiet -c 'ALTER TABLE prices DISABLE ROW LEVEL SECURITY'
}

# retention partitions and prunes the table while the nodes write to it. The old rows are unsigned stand-ins.
retention() {
  local old="round_time < now() - interval '90 days'" count
  psql --quiet -c "INSERT INTO prices SELECT (jsonb_populate_record(p, jsonb_build_object('id', at, 'round_time', at))).*
    FROM prices p, date_trunc('day', now(), 'UTC') today,
      generate_series(today - interval '150 days', today - interval '91 days', '10 minutes') at
    WHERE p.id = (SELECT min(id) FROM prices)"
  count=$(psql -Atc "SELECT count(*) FROM prices WHERE $old")
  follow docs/guides/database.md 'gossip-price migrate --partition' >/dev/null
  wait_for 60 "the nodes write to a partition" has_rows 1 "round_time > to_timestamp($(date +%s))"
  [ "$(psql -Atc 'SELECT count(*) FROM prices_default')" = 0 ] || die "some rows have no partition"
  follow docs/guides/database.md 'gossip-price prune --older-than 90d' >/tmp/output 2>&1
  expect "network acme: $count rows" 'partitions to drop: prices_' 'nothing was deleted'
  follow docs/guides/database.md 'gossip-price prune --export' >/tmp/output
  expect "deleted $count rows"
  [ "$(cat pruned-*.csv | wc -l)" = $((count + 1)) ] || die "the export is incomplete"
  gossip-price prices --all --json | gossip-price verify --signers roster.txt >/dev/null # no stand-in is left
}

# run_printed runs the commands that a devnet printed on exit.
run_printed() {
  sed -nE 's/^(See|Verify) them: +//p' /tmp/output >/tmp/block
  bash -eo pipefail /tmp/block >/tmp/shown || die "$(cat /tmp/block /tmp/shown)"
}

devnet_has_prices() { gossip-price prices --url http://127.0.0.1:9000 2>/dev/null | grep ETH-USD >/dev/null; }

# read_devnet plays the README's second terminal, while the devnet runs in the first.
read_devnet() {
  wait_for 55 "the devnet has prices" devnet_has_prices
  block README.md 'gossip-price prices ' | bash -eo pipefail | grep ETH-USD >/dev/null
  block README.md 'curl -fsS' | bash -eo pipefail | grep '1 ok, 0 failed' >/dev/null
}

# keys follows the guide to keys, with a stand-in for Vault. Each node must start with the expected key.
keys() (
  cd "$(mktemp -d)"
  ln -s /tmp/gossip-price/docs docs
  export GP_PRICEURL=http://127.0.0.1:8080 HOME=$PWD PATH=$PWD:$PATH
  printf '%s\n' '#!/bin/sh' 'cat node.key' >vault
  chmod +x vault
  plain=$(follow docs/guides/keys.md 'gossip-price keygen --out' | grep -o '0x.\{8\}')
  encrypted=$(follow docs/guides/keys.md '(umask 077' | grep -o '0x.\{8\}' | uniq)
  follow_for 5 "$plain" docs/guides/keys.md 'vault kv get'
  HOME=$PWD/other # a different key needs its own data directory
  install -m 0600 keystore.json password.txt /etc/gossip-price/
  mapfile -t settings < <(block docs/guides/keys.md 'GP_KEYFILE=/etc')
  { env "${settings[@]}" gossip-price doctor || true; } | grep "$encrypted" >/dev/null
)

main() {
  local n id
  # The nodes use only IPv6 here. scripts/compose-e2e.sh covers IPv4.
  printf '%s\n' '127.0.0.1 localhost' '::1 localhost db.example boot.example' >/etc/hosts
  follow docs/guides/deploy.md 'CGO_ENABLED=1 go build'
  follow docs/guides/deploy.md 'gossip-price org new'
  block docs/guides/sources.md 'GP_SOURCES=kraken' | diff - <(sed -n '/^GP_SOURCES=/,/^GP_FLUSHINTERVAL=/p' acme/network.env)
  # shellcheck disable=SC1090
  (set -a && . <(block docs/guides/sources.md 'GP_FETCHPRICEINTERVAL=') && gossip-price config) >/dev/null

  # Use 10 s rounds and recorded prices. The nodes share a machine, so each needs its own address.
  id=$(sed -n 's/^GP_BOOTSTRAPADDR=.*p2p.//p' acme/network.env)
  block docs/guides/deploy.md GP_BOOTSTRAPADDR= | sed "s/16Uiu2[.][.]/$id/" >>acme/network.env
  printf 'GP_%s\n' FETCHPRICEINTERVAL=10s SETTLEPERIOD=3s FLUSHINTERVAL=3s PRICEURL=http://127.0.0.1:8080 >>acme/network.env
  for n in 1 2 3 4; do
    add_machine "$n"
    block docs/guides/deploy.md GP_EXTERNALADDR= | sed "s/node1/node$n/" >>"acme/node$n.env"
    echo "GP_CONNECTIONADDR=/ip6/2001:db8::$n/tcp/8000" >>"acme/node$n.env"
  done
  need_postgres
  server
  export PGHOST=db.example PGUSER=postgres PGPASSWORD=OWNER_PASSWORD PGSSLMODE=verify-full PGSSLROOTCERT=$PWD/ca.pem
  createdb gossip_price
  export PGDATABASE=gossip_price
  follow docs/guides/deploy.md 'install -D -m 0644 ca.pem'
  follow docs/guides/deploy.md DB=

  cp acme/network.env acme/roster.txt .
  cp acme/node1.env node.env
  follow docs/guides/deploy.md useradd
  gossip-price replay-prices --also BTC-USD >/tmp/replay.log 2>&1 &
  node acme/bootstrap.env ::1 9009
  wait_for 30 "the bootstrap node runs" gossip-price healthcheck --url http://127.0.0.1:9009/healthz
  follow docs/guides/deploy.md '(set -a; . /etc/gossip-price/network.env'
  for n in 1 2 3 4; do node "acme/node$n.env" "2001:db8::$n" "$((8999 + n))"; done
  wait_for 60 "the nodes are ready" gossip-price healthcheck --ready
  wait_for 60 "there are prices" has_prices
  follow docs/guides/monitoring.md 'gossip-price status'
  GP_PRICEURL=http://127.0.0.1:8080 follow_for 30 'BTC-USD is' docs/guides/sources.md GP_PAIRS=BTC-USD
  follow docs/guides/sources.md 'gossip-price pairs' | grep ETH-USD >/dev/null
  follow docs/guides/deploy.md 'gossip-price prices --network acme'

  export GP_NETWORK=acme
  follow docs/guides/prices.md "SELECT price, round_time FROM prices WHERE network = 'acme' AND pair = 'ETH-USD'"
  follow docs/guides/prices.md 'gossip-price prices --at'
  grep -q ETH-USD month.csv
  follow docs/guides/prices.md 'gossip-price candles'
  grep -q ETH-USD candles.csv
  gossip-price verify --signers roster.txt day.csv
  follow_for 10 gap docs/guides/prices.md 'gossip-price verify --signers roster.txt --complete'
  expect '^GAP  *BTC-USD' # the network doesn't sign this pair
  follow docs/guides/prices.md 'CREATE ROLE reader'
  GP_DATABASEURL="postgres://reader:READER_PASSWORD@db.example/gossip_price?sslmode=verify-full&sslrootcert=ca.pem" has_prices
  follow_for 15 'event: certificate' docs/guides/prices.md "curl -fsS 'http://127.0.0.1:9000/v1/prices/latest?pair=ETH-USD' | jq '"
  follow docs/guides/prices.md 'curl -fsS http://127.0.0.1:9000/v1/prices |'
  follow_for 10 '0 ok, 1 failed' docs/guides/prices.md "curl -fsS 'http://127.0.0.1:9000/v1/prices/latest?pair=ETH-USD' | jq .proof"
  grep -q '1 ok, 0 failed' /tmp/output
  block docs/guides/members.md quorum=3 | sed "s/=2026/=$(date -d '1 year' +%Y)/" >>roster.txt
  gossip-price prices --json | gossip-price verify --signers roster.txt >/dev/null
  mirrors
  restore_and_compare
  change_members
  hosted
  retention

  pkill -u gossip-price # the sandbox has its own PID namespace
  pkill gossip-price
  follow_for 5 'serving recorded prices' docs/guides/sources.md 'gossip-price replay-prices --addr'
  grep -o 'DROP OWNED BY[^`]*' docs/guides/members.md | psql --set ON_ERROR_STOP=1
  unset GP_DATABASEURL GP_NETWORK

  say "a devnet on a database with a password"
  gossip-price devnet --duration 20s --database "postgres://postgres:OWNER_PASSWORD@db.example/gossip_price" >/tmp/output
  grep -q '^First set GP_DATABASEURL' /tmp/output || die "$(cat /tmp/output)"
  GP_DATABASEURL="postgres://postgres:OWNER_PASSWORD@db.example/gossip_price" run_printed
  keys
  go build -o /dev/null ./cmd/gossip-price # so that the time limit doesn't include compiling
  read_devnet &
  follow_for 60 'See them:' README.md 'go run ./cmd/gossip-price devnet'
  wait $!
  run_printed
  follow_for 25 'safety margin 0  node4 is 5.00% too high' docs/guides/devnet.md 'gossip-price devnet --lie node4'
  follow_for 30 'no price  2 of 4 nodes agree' docs/guides/devnet.md 'gossip-price devnet --offline'
  follow_for 25 'safety margin 1  kraken is 3.00% too low' docs/guides/devnet.md 'gossip-price devnet --lie kraken'
  go build -o /dev/null ./deploy/contracts/demo # as above
  follow_for 60 'contract has a price' docs/guides/relay.md 'go run ./deploy/contracts/demo'
  say "passed in $SECONDS s"
}

if [ "${1:-}" = inside ]; then main; else enter; fi
