#!/usr/bin/env bash
# Follows "Run as a service" in docs/guides/relay.md, mirror.md and watch.md, against a devnet and anvil. It runs two
# relays, a mirror and a watcher under Compose, and the same under systemd.
# usage: test/docs/services.sh
#
# scripts/compose-e2e.sh runs it. To run it alone, you need a Docker engine, the image $GOSSIP_PRICE_IMAGE, and
# gossip-price on the PATH. The systemd half needs root.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh
# shellcheck source=test/docs/systemd.sh
. test/docs/systemd.sh
unset "${!GP_@}" "${!COMPOSE_@}"
export DOCKER_CONFIG=${DOCKER_CONFIG:-$HOME/.docker} # as_operator changes HOME

readonly REPO=$PWD PORTS=$((23000 + RANDOM % 50 * 20)) SECRET=key-of-the-rpc
readonly OWNER=0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266 # anvil signs for this account

# A service is called MANAGER-KIND-NUMBER, such as systemd-relay-1.
services=()
declare -A port=() before=()

work=   # the operator's home directory
host=   # an address of this machine that the containers can reach
devnet= # PID
anvil=  # PID
market= # PID of the watchers' exchanges

kind() { cut -d- -f2 <<<"$1"; }
name() { echo "$1-$$"; } # unique, because it names a Compose project
unit() { echo "gossip-price-$(kind "$1")@$(name "$1")"; }
directory() { echo "$work/$(kind "$1")-$(name "$1")"; }
api() { echo "http://127.0.0.1:${port[$1]}"; }
compose() { (cd "$(directory "$1")" && docker compose "${@:2}" </dev/null); }
inspect() { docker inspect -f "$2" "$(docker ps -aqf "label=com.docker.compose.project=$(basename "$(directory "$1")")")"; }

# each runs a function for all services whose name contains TEXT: each TEXT FUNCTION [ARGUMENT...]
each() {
  local service
  for service in "${services[@]}"; do
    if [[ $service == *"$1"* ]]; then "$2" "$service" "${@:3}"; fi
  done
}

# as_operator runs commands on a service's machine, with a strict umask: as_operator SERVICE COMMANDS
as_operator() {
  case $1 in
    systemd-*) in_sandbox env -i HOME=/home/operator PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
      bash -eo pipefail -c "umask 077; cd; $2" ;;
    compose-*) (cd "$work" && HOME=$work bash -eo pipefail -c "umask 077; $2") ;;
  esac </dev/null
}

# block_for prints a block of a guide with a service's own name and addresses: block_for SERVICE FILE TEXT
block_for() {
  block "$REPO/$2" "$3" | sed -E "s/mainnet/$(name "$1")/g; s/(mirror[-@/])acme/\\1$(name "$1")/g
    s/127.0.0.1:90[123]0/127.0.0.1:${port[$1]}/; s|https://RPC|http://$host:$((PORTS + 1))/?key=$SECRET|
    s|http://10.0.0.7:9000,.*|http://$host:$PORTS|; s|https://alpha.example.*example|http://$host:$PORTS --since 1d|"
}

follow() { as_operator "$1" "$(block_for "$@")"; }

# rpc calls anvil and prints the result: rpc METHOD PARAMETERS
rpc() {
  curl -fsS -H 'Content-Type: application/json' "http://$host:$((PORTS + 1))" \
    -d "{\"jsonrpc\": \"2.0\", \"id\": 1, \"method\": \"$1\", \"params\": [${2:-}]}" | jq -r '.result // (.error | values | error)'
}

# need_anvil puts the version that test/onchain pins on the PATH.
need_anvil() {
  have anvil && return
  need npm npm
  cp test/onchain/package{,-lock}.json "$work"
  (cd "$work" && npm ci --ignore-scripts --loglevel error --no-audit --no-fund >&2)
  PATH=$(compgen -G "$work/node_modules/@foundry-rs/anvil-*/bin"):$PATH
}

devnet_is_ready() { gossip-price healthcheck --ready --url "http://$host:$PORTS" 2>/dev/null; }

start_network() {
  gossip-price devnet --prices global/source/eth-usd-coinbase-1m.csv --api "$host:$PORTS" --data "$work/devnet" \
    >"$work/devnet.log" 2>&1 &
  devnet=$!
  anvil --host "$host" --port $((PORTS + 1)) --block-time 1 --silent &
  anvil=$!
  gossip-price replay-prices --addr "$host:$((PORTS + 19))" >/dev/null 2>&1 &
  market=$!
  wait_for 60 "the devnet is ready" devnet_is_ready
  wait_for 60 "anvil responds" rpc eth_chainId >/dev/null
  install -D -t "$work/acme" "$work/devnet/roster.txt"
  printf 'GP_%s\n' NETWORK=devnet FETCHPRICEINTERVAL=5s >"$work/acme/network.env"
}

# deploy prints the address of a new contract. Each relay gets its own, so that each has to pay for a push.
deploy() {
  local data transaction contract
  data=$(gossip-price contract deploy "$work/acme" --owner $OWNER --test-chain 2>/dev/null)
  transaction=$(rpc eth_sendTransaction "{\"from\": \"$OWNER\", \"data\": \"$data\"}")
  rpc evm_mine >/dev/null
  contract=$(rpc eth_getTransactionReceipt "\"$transaction\"" | jq -er .contractAddress)
  data=$(gossip-price contract check "$work/acme" --rpc "http://$host:$((PORTS + 1))" --contract "$contract" \
    --url "http://$host:$PORTS" --feeds-for all --data 2>/dev/null) || true # it fails until the call is sent
  rpc eth_sendTransaction "{\"from\": \"$OWNER\", \"to\": \"$contract\", \"data\": \"${data:?}\"}" >/dev/null
  rpc evm_mine >/dev/null
  tee "$work/contract" <<<"$contract"
}

# installation prints the guide's commands that install and start a service.
installation() {
  case $1 in
    systemd-relay-*) block_for "$1" docs/guides/relay.md 'id gossip-price-relay' ;;
    compose-relay-*) block_for "$1" docs/guides/relay.md 'install -D' ;;
    systemd-mirror-*) block_for "$1" docs/guides/mirror.md 'id gossip-price-mirror' ;;
    compose-mirror-*) block_for "$1" docs/guides/mirror.md 'install -D' ;;
    systemd-watch-*) block_for "$1" docs/guides/watch.md 'id gossip-price-watch' ;;
    compose-watch-*) block_for "$1" docs/guides/watch.md 'install -D' ;;
  esac
}

install_service() {
  local settings
  settings=$work/$(kind "$1").env
  case $1 in
    *-relay-*) block_for "$1" docs/guides/relay.md "GP_RELAYRPC='" | sed "s/=0x[.][.]/=$(deploy)/" ;;
    *-mirror-*) block_for "$1" docs/guides/mirror.md MIRROR_FLAGS= ;;
    *-watch-*) # its market is another part of the recording
      block_for "$1" docs/guides/watch.md "GP_RELAYRPC='" |
        sed "s/=0x[.][.]/=$(<"$work/contract")/; s/--owner.*0x[.][.]/--owner $OWNER --max-gap 50%/"
      echo "GP_PRICEURL=http://$host:$((PORTS + 19))"
      ;;
  esac >"$settings"
  ! grep -E 'https:|example|//10[.]0[.]0[.][78]:9000' "$settings" || die "$1 would contact a placeholder of the guide"
  if [[ $1 == compose-* ]]; then # don't wait a minute for each health check
    mkdir "$(directory "$1")"
    echo "services: {$(kind "$1"): {healthcheck: {interval: 2s}}}" >"$(directory "$1")/docker-compose.override.yaml"
  fi
  as_operator "$1" "$(installation "$1")" >&2
}

responds() { gossip-price healthcheck --url "$(api "$1")" 2>/dev/null; }

# is reports whether the guide's health check and, under Compose, Docker's agree on a state: is SERVICE healthy|unhealthy
is() {
  local state=healthy
  responds "$1" || return
  follow "$1" docs/guides/relay.md 'gossip-price healthcheck' 2>/dev/null || state=unhealthy
  [ $state = "$2" ] && { [[ $1 == systemd-* ]] || [ "$(inspect "$1" '{{.State.Health.Status}}')" = "$2" ]; }
}

becomes() { wait_for 120 "$1 is $2" is "$1" "$2"; }

# address backs up a relay's key, and prints the address to fund.
address() {
  case $1 in
    systemd-*) follow "$1" docs/guides/relay.md runuser ;;
    compose-*) as_operator "$1" "cd $(directory "$1"); $(block_for "$1" docs/guides/relay.md 'docker compose exec')" ;;
  esac | grep -oE '0x\w{40}\b'
}

fund() {
  local address
  address=$(address "$1")
  gossip-price keygen --from "$work/relay-$(name "$1").key" | grep -F "$address" >/dev/null ||
    die "the backup of $1 is not the key of $address"
  rpc anvil_setBalance "\"$address\", \"0xde0b6b3a7640000\"" >/dev/null # 1 ETH
}

log() {
  case $1 in
    systemd-*) cat "$work/$(unit "$1").log" ;;
    compose-*) docker logs "$(inspect "$1" '{{.Id}}')" 2>&1 ;;
  esac
}

has_logged() { log "$1" | grep -F "$2" >/dev/null; }
await_log() { wait_for 60 "$1 logs '$2'" has_logged "$1" "$2"; }
install_roster() { as_operator "$1" "$(installation "$1" | grep '^install -D')"; }

# state prints what a restart must keep: a relay's address and today's spending, a watcher's price or a mirror's rows.
state() {
  case $1 in
    *-relay-*) address "$1" && curl -fsS "$(api "$1")/metrics" | grep -E '^gossip_price_relay_spent [0-9.]*[1-9]' ;;
    *-watch-*) curl -fsS "$(api "$1")/metrics" | grep '^gossip_price_watch_price' ;;
    *-mirror-*) gossip-price prices --url "$(api "$1")" --all --json | grep ETH-USD ;;
  esac
}

remember() { before[$1]=$(state "$1") || die "$1 has spent or stored nothing"; }
has_same_state() { [ "$(state "$1" 2>/dev/null)" = "${before[$1]}" ]; }
check_state() { wait_for 60 "$1 has kept its data" has_same_state "$1"; }

# stop_and_start checks for a clean exit. Under Compose, it also replaces the container.
stop_and_start() {
  case $1 in
    systemd-*)
      in_sandbox systemctl stop "$(unit "$1")"
      ! in_sandbox systemctl --quiet is-failed "$(unit "$1")" || die "$1 did not shut down cleanly"
      in_sandbox systemctl start "$(unit "$1")"
      ;;
    compose-*)
      compose "$1" stop
      [ "$(inspect "$1" '{{.State.ExitCode}}')" = 0 ] || die "$1 did not shut down cleanly"
      compose "$1" down
      compose "$1" up -d
      ;;
  esac >&2
}

# check_confined checks the privileges of a service's process, and that the RPC's key hasn't leaked.
check_confined() {
  local status
  case $1 in
    systemd-*)
      status=$(in_sandbox cat "/proc/$(in_sandbox systemctl show --value -p MainPID "$(unit "$1")")/status")
      ! in_sandbox systemctl show "$(unit "$1")" | grep -F $SECRET || die "any user can see the RPC URL of $1"
      ;;
    compose-*) status=$(docker top "$(inspect "$1" '{{.Id}}')" -o pid | awk 'NR == 2 { system("cat /proc/" $1 "/status") }') ;;
  esac
  [ "$(grep -cE '^(Uid:\s+[1-9].*|CapBnd:\s+0+|NoNewPrivs:\s+1)$' <<<"$status")" = 3 ] ||
    die "$1 has too many privileges: $status"
  ! has_logged "$1" $SECRET || die "$1 has logged the RPC URL"
}

show_log() { log "$1" | tail -n 10 | sed "s/^/$1: /" >&2 || true; }
remove() { [ ! -e "$(directory "$1")/docker-compose.yaml" ] || compose "$1" down -v 2>/dev/null || say "removing $1 failed"; }

clean_up() {
  local status=$? pid
  trap - EXIT
  [ "$status" = 0 ] || each - show_log
  each compose remove
  for pid in $devnet $anvil $market; do kill "$pid" || true; done
  halt_systemd
  wait
  rm -rf "$work"
  exit "$status"
}

main() {
  local service
  need jq jq
  need curl curl
  need ip iproute2
  work=$(mktemp -d)
  trap clean_up EXIT
  need_anvil
  mkdir "$work/deploy"
  cp -r deploy/compose deploy/systemd "$work/deploy"
  services=(compose-{relay-1,relay-2,mirror-1,watch-1})
  if boot_systemd operator "$work" "$work/systemd.log"; then
    services+=(systemd-{relay-1,relay-2,mirror-1,watch-1})
    printf '[Service]\nStandardOutput=append:/home/operator/%%N.log\n' | # the sandbox has no journal
      in_sandbox install -D -m 0644 /dev/stdin /etc/systemd/system/service.d/log.conf
  else
    skipped "the systemd units of the relay, the mirror and the watcher, because systemd can't be started here"
  fi
  for service in "${services[@]}"; do port[$service]=$((PORTS + 2 + ${#port[@]})); done
  host=$(ip -json -4 address show docker0 | jq -er '.[0].addr_info[0].local')
  start_network

  each - install_service
  each relay becomes unhealthy # it has no funds
  each relay fund
  each - becomes healthy
  each - check_confined

  echo '# a new version' >>"$work/acme/roster.txt"
  each - install_roster
  each - await_log 'roster reloaded'

  # Without the devnet, a service can't push or copy anything again, so only its data directory restores its state.
  kill "$devnet" "$market"
  wait "$devnet" "$market"
  devnet='' market=''
  each - becomes unhealthy
  each - remember
  each - stop_and_start
  each - check_state
  say "passed in $SECONDS s"
}

main
