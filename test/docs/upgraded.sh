#!/usr/bin/env bash
# Starts the release's Compose cluster, and upgrades it as docs/guides/compose.md says. Then it restores the
# upgraded cluster's backup into a new cluster.
# usage: test/docs/upgraded.sh
#
# scripts/compose-e2e.sh runs it. To run it alone, you need a Docker engine, the image $GOSSIP_PRICE_IMAGE, and Go.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh
unset "${!GP_@}" "${!COMPOSE_@}"

readonly REPO=$PWD NEW_IMAGE=$GOSSIP_PRICE_IMAGE
readonly ROWS_WAIT=180 # seconds to wait for new rows, which normally take 20 s
export COMPOSE_PROJECT_NAME=gossip-price-upgraded-$$ GOSSIP_PRICE_IMAGE=gossip-price:upgraded-$$
export COMPOSE_PROFILES=offline GP_PRICEURL=http://replay:8080 GP_FETCHPRICEINTERVAL=5s GP_SETTLEPERIOD=2s GP_FLUSHINTERVAL=2s
export DB_PORT=${DB_PORT:-0} NODE1_PORT=${NODE1_PORT:-0} NODE2_PORT=${NODE2_PORT:-0} NODE3_PORT=${NODE3_PORT:-0} NODE4_PORT=${NODE4_PORT:-0}

work= # the user's checkout, which has only the Compose file

# follow runs a block of the manual in a shell that has count_prices. It skips the build, which takes minutes.
follow() {
  local function commands
  function=$(block "$REPO/docs/guides/compose.md" 'count_prices()' | sed '$d')
  commands=$(block "$REPO/$1" "$2" | sed 's/docker compose build/true/; s/exec db/exec -T db/')
  bash -c "$function"$'\n'"$commands" </dev/null
}

sql() { docker compose exec -T db psql -U postgres -At -c "$1" </dev/null; }
has_rows() { [ "$(sql "SELECT count(*) FROM prices WHERE $1" 2>/dev/null || echo 0)" -ge 2 ]; }
await_new_rows() { wait_for "$ROWS_WAIT" "$1" has_rows "round_time > '$(sql 'SELECT now()')'"; }
signed() { curl -fsS "http://$(docker compose port node1 9000)/v1/prices?pending=1&limit=500" | jq -r '.prices[].id'; }
has_ids() { [ -z "$(comm -13 <(sql 'SELECT id FROM prices' | sort) <(sort <<<"$1"))" ]; }
has_pending() { signed | grep -vFf <(sql 'SELECT id FROM prices') >/dev/null; }
verify_rows() { follow docs/guides/compose.md signers= | tail -n 1 | grep -F ' 0 failed'; }

# start_release compiles the release on the host, where Go's cache has it, and puts it into a copy of the new image.
start_release() {
  local checkout
  checkout=$(scripts/checkout.sh "$(latest_release)")
  go build -C "$checkout" -ldflags '-linkmode external -extldflags -static -s -w' -o "$work/gossip-price" ./cmd/gossip-price
  cd "$work"
  printf '%s\n' "FROM $NEW_IMAGE" 'COPY gossip-price /' 'ENV GODEBUG=netdns=go' >Dockerfile
  docker build -q -t "$GOSSIP_PRICE_IMAGE" .
  cp "$checkout/docker-compose.yaml" .
  docker compose up -d
  wait_for "$ROWS_WAIT" "the release has stored rows" has_rows true
  GP_SETTLEPERIOD=1h docker compose up -d # prices that only the journals have
  wait_for "$ROWS_WAIT" "the release has pending prices" has_pending
}

check_upgrade() {
  local ids
  ids=$(signed)
  cp "$REPO/docker-compose.yaml" .
  docker tag "$NEW_IMAGE" "$GOSSIP_PRICE_IMAGE"
  follow docs/guides/compose.md 'docker compose build'
  await_new_rows "the upgraded cluster stores rows"
  wait_for "$ROWS_WAIT" "all of the release's prices are stored" has_ids "$ids"
  follow README.md 'docker compose exec db psql' | grep ETH-USD
  [ "$(sql 'SELECT kind FROM price_kinds')" = recorded ] || die "the upgraded nodes didn't mark their prices as recorded"
  verify_rows
}

check_move() {
  local stored
  stored=$(sql 'SELECT id FROM prices')
  follow docs/guides/prices.md 'docker cp'
  follow docs/guides/compose.md 'docker compose exec -T db pg_dump'
  docker compose down -v
  follow docs/guides/compose.md 'docker compose up -d db'
  follow docs/guides/compose.md 'count_prices prices.dump && docker compose stop'
  has_ids "$stored" || die "the restore did not load the backup's rows"
  await_new_rows "the new cluster stores rows"
  verify_rows
}

clean_up() {
  local status=$?
  trap - EXIT
  [ "$status" = 0 ] || tail -n 40 "$work/transcript" >&3
  if [ -e "$work/docker-compose.yaml" ]; then
    [ "$status" = 0 ] || docker compose logs --no-color --tail=10 >&3 2>&1 || true
    docker compose down -v --remove-orphans --timeout 5 >/dev/null 2>&1 || say "docker compose down failed" 2>&3
    docker rmi "$GOSSIP_PRICE_IMAGE" >/dev/null
  fi
  rm -rf "$work"
  exit "$status"
}

main() {
  need jq jq
  need curl curl
  work=$(mktemp -d)
  exec 3>&2 # for clean_up, which runs while the output is redirected
  trap clean_up EXIT
  {
    start_release
    check_upgrade
    check_move
  } >"$work/transcript" 2>&1
  say "passed in $SECONDS s"
}

main
