# Runs a chain, a relay and a mirror for scripts/kubernetes.sh. Source this file; don't run it.
# shellcheck shell=bash

readonly CHAIN=http://127.0.0.1:8545

contract=       # the contract's address
contract_owner= # one of anvil's unlocked accounts
first_provider= # the process group of the relay's first RPC provider

send() { cast send --rpc-url "$CHAIN" --unlocked --from "$contract_owner" --json "$@"; }
check_contract() { gossip-price contract check acme --rpc "$CHAIN" --contract "$contract" "$@"; }

# push_times prints the Unix time of each block in which the contract stored a price.
push_times() {
  cast logs --rpc-url "$CHAIN" --from-block 0 --address "$contract" --json \
    'PriceStored(bytes32 indexed, uint256, uint256, uint256)' | jq -r '.[].blockTimestamp' | xargs -r printf '%d\n'
}

pushes_reach() { [ "$(push_times | wc -l)" -ge "$1" ]; }
wait_for_pushes() { wait_for "$PATIENCE" "the relay pushes" pushes_reach $(($(push_times | wc -l) + $1)); }

# start_provider forwards a port to the chain, from a new process group: start_provider PORT
start_provider() { daemon setsid socat "TCP-LISTEN:$1,bind=$MACHINE,fork" "TCP:${CHAIN#http://}"; }

# start_chain starts a chain with two RPC providers, and deploys the contract.
start_chain() {
  daemon anvil --block-time 1 --quiet
  start_provider 8546
  first_provider=$!
  start_provider 8547
  wait_for 60 "the chain responds" quietly cast chain-id --rpc-url "$CHAIN"
  contract_owner=$(cast rpc --rpc-url "$CHAIN" eth_accounts | jq -r '.[0]')
  contract=$(send --create "$(gossip-price contract deploy acme --owner "$contract_owner" --test-chain)" |
    jq -r .contractAddress)
  update_contract --feeds-for all:8
}

# update_contract sends the calls from 'contract check', such as the roster's changes: update_contract [FLAG...]
update_contract() {
  local data
  for data in $(check_contract --data "$@"); do
    send "$contract" "$data" >/dev/null
  done
  check_contract >&2
}

# start_relay starts a relay that pushes every round, so that any interruption shows on the chain.
start_relay() {
  printf 'GP_RELAY%s\n' "RPC='http://$MACHINE:8546,http://$MACHINE:8547'" "CONTRACT=$contract" \
    NODES=http://prices:9000 "HEARTBEAT=$((ROUND / 2))s" MAXFEE=50 MAXSPEND=5 >relay.env
  follow docs/guides/kubernetes.md 'gossip-price keygen'
  send --value 10ether "$(gossip-price keygen --from relay1.key --json | jq -r .address)" >/dev/null
  wait_until_ready relay1
}

start_mirror() {
  follow docs/guides/kubernetes.md 'kubectl -n acme create secret generic mirror1'
  wait_until_ready mirror1
  wait_for 60 "the mirror's Service responds" get http://mirror1:9000/v1/prices/latest
}

# streaming_member prints the member that serves the relay's stream.
streaming_member() {
  local name
  for name in $(members); do
    if get_pod "$name-0:9100" /metrics | grep '^gossip_price_api_streams [1-9]' >/dev/null; then
      echo "$name"
      return
    fi
  done
  die "no member has an open stream"
}

chain_check() { get_pod relay1-0:9000 /v1/checks | jq -r '.checks[] | select(.name == "chain") | "\(.state): \(.detail)"'; }
chain_check_is() { [[ $(chain_check) == "$1":* ]]; }

# stop_first_provider also ends the provider's open connections. The chain check warns while the relay is on a spare.
stop_first_provider() {
  wait_for "$PATIENCE" "the relay uses its first provider" chain_check_is ok
  kill -- "-$first_provider"
  wait_for_pushes 3
  say "the relay's chain check is $(chain_check)"
  chain_check_is warning || die "the relay doesn't warn that it is on a spare provider"
}
