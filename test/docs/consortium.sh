#!/usr/bin/env bash
# Follows docs/guides/consortium.md as four parties, each with its own directory, key and database. They
# exchange only the files in one public directory, including a feeds file. Then a fifth party replaces the first.
# usage: test/docs/consortium.sh
#
# scripts/compose-e2e.sh runs it. To run it alone, you need a Docker engine, the image $GOSSIP_PRICE_IMAGE, and
# gossip-price on the PATH. As root, each party is a different user, and delta uses systemd, which runs in its
# own namespaces.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh
# shellcheck source=test/docs/systemd.sh
. test/docs/systemd.sh
unset "${!GP_@}" "${!COMPOSE_@}"

readonly REPO=$PWD ROUND=5 # seconds
# Each party's index selects its user ID and ports.
declare -rA INDEX=([alpha]=1 [beta]=2 [gamma]=3 [delta]=4 [epsilon]=5)
readonly PORTS=$((12000 + RANDOM % 150 * 20))

work=    # contains the parties' directories, and post, which is everything that they exchange
host=    # an address of this machine that the containers can reach
replay=  # PID of the price server

api() { echo "127.0.0.1:$((PORTS + 10 + INDEX[$1]))"; }
uses_systemd() { [ "$1" = delta ] && [ -n "$sandbox" ]; }

# as runs a command as a party, in its directory: as PARTY COMMAND
as() {
  local -a user=()
  [ "$(id -u)" != 0 ] || user=(setpriv --reuid $((42000 + INDEX[$1])) --regid 42000 --clear-groups)
  case $2 in sudo* | docker*) user=() ;; esac
  if uses_systemd "$1"; then
    in_sandbox "${user[@]}" env -i PATH=/usr/local/bin:/usr/bin:/bin GP_APIADDR="$(api "$1")" \
      bash -eo pipefail -c "cd /home/delta; ${2#sudo }"
  else
    (cd "$work/$1" && GP_APIADDR=$(api "$1") "${user[@]}" bash -eo pipefail -c "$2")
  fi 2>&1 | tee -a "$work/transcript"
}

# follow runs a block of the guide as a party, with its own name and ports: follow PARTY FILE TEXT [FLAGS]
follow() {
  say "$1: $3"
  as "$1" "$(block "$REPO/$2" "$3" | sed "s/--name alpha --host alpha.example/--name $1 --host $host:$((PORTS + INDEX[$1]))/
    s/127.0.0.1:9000/$(api "$1")/; s/+48h/+50s/; s/PASTE_IT_HERE/${FINGERPRINT:-}/") ${4:-}"
}

# key_flags makes gamma and delta encrypt their keys.
key_flags() { case $1 in gamma | delta) echo --password-file password.txt ;; esac; }

generate_key() {
  [ -z "$(key_flags "$1")" ] || as "$1" "umask 077; echo '$1 $RANDOM$RANDOM' >password.txt"
  follow "$1" docs/guides/consortium.md 'gossip-price keygen' "$(key_flags "$1")" | sed -n 's/^member line *//p'
}

send() { as "$1" 'tar -cf - acme' >"$work/post/acme.tar"; }
receive() { as "$1" 'rm -rf acme; tar -xf -' <"$work/post/acme.tar"; }
fingerprint() { sed -n 's/^Fingerprint: //p'; }

# join_and_start fails unless the party sees the given fingerprint: join_and_start PARTY FINGERPRINT
join_and_start() {
  local flags
  flags="$(key_flags "$1") --set GP_APIADDR=$(api "$1") --set GP_PRICEURL=http://$host:$PORTS"
  ! uses_systemd "$1" || flags+=" --systemd"
  receive "$1"
  as "$1" "umask 077; echo token-of-$1 >token.txt"
  [ "$(follow "$1" docs/guides/consortium.md 'gossip-price org join acme --set' "$flags" | fingerprint)" = "$2" ] ||
    die "$1 has a different fingerprint"
  grep -q '^GP_PRICEURL=' "$work/$1/node.env" || die "$1 would query the real exchanges"
  if uses_systemd "$1"; then
    follow "$1" docs/guides/consortium.md 'sudo systemctl' >/dev/null
  else
    follow "$1" docs/guides/consortium.md 'docker compose up -d' >/dev/null
  fi
}

# rows prints the prices in a party's own database.
rows() {
  if uses_systemd "$1"; then
    as "$1" 'gossip-price prices --all --json --network acme --database sqlite:data/prices.db'
  else
    as "$1" "docker compose exec -T db psql -U postgres -Atc 'SELECT row_to_json(p) FROM prices p' </dev/null"
  fi
}

has_round() { rows "$1" | jq -se --arg time "$2" 'any(.round_time[:19] >= $time[:19])' >/dev/null 2>&1; }
network() { curl -fsS "http://$(api "$1")/v1/network"; }
sees_all() { [ "$(network "$1" 2>/dev/null | jq '[.members[] | select(.alive)] | length')" = 4 ]; }
is_cut_off() { [ "$(network "$1" | jq '[.members[] | select(.connected)] | length')" = 0 ]; }
utc() { date -u -d "$1" +%FT%TZ; }
next_round() { utc "@$((($(date +%s) / ROUND + 1) * ROUND))"; }

found() {
  local party expected
  for party in alpha beta gamma delta; do generate_key "$party" >>"$work/post/members.txt"; done
  as alpha 'cat >members.txt' <"$work/post/members.txt"
  # The fund's NAV is the price of ETH. A node starts only if it can read both this file and its token.
  as alpha 'cat >feeds.yaml' >/dev/null <<END
sources:
  fund:
    url: http://$host:$PORTS/v2/exchange-rates?currency=ETH
    headers: {Authorization: "\${FUND_TOKEN}"}
    price: \$.data.rates.USD
    pair: ACME-USD
pairs:
  ACME-USD: {sources: [fund]}
END
  expected=$(follow alpha docs/guides/consortium.md 'gossip-price org new acme --members members.txt --set' \
    "--preset onchain --set GP_FETCHPRICEINTERVAL=${ROUND}s --set GP_SETTLEPERIOD=2s --set GP_FLUSHINTERVAL=2s" | fingerprint)
  send alpha
  for party in alpha beta gamma delta; do join_and_start "$party" "$expected"; done
  for party in alpha beta gamma delta; do
    wait_for 90 "$party has a price in its database" has_round "$party" 0
    wait_for 60 "$party sees four members" sees_all "$party"
  done
  follow beta docs/guides/consortium.md 'gossip-price status' >&2
}

# replace_alpha has beta, not the founder, propose the change.
replace_alpha() {
  local party first change last starts
  first=$(next_round)
  starts=$(docker inspect -f '{{.Id}} {{.State.StartedAt}}' "$(as beta 'docker compose ps -q node')")
  generate_key epsilon >"$work/post/epsilon.txt"
  EPSILON_MEMBER_LINE=$(cat "$work/post/epsilon.txt") \
    follow beta docs/guides/consortium.md 'gossip-price org change' | tee "$work/post/steps.txt" >&2
  send beta
  change=$(sed -n 's/.*starting with round //p' "$work/post/steps.txt")
  FINGERPRINT=$(sed -n 's/.*--accept //p' "$work/post/steps.txt" | sort -u)
  for party in alpha beta gamma delta; do
    receive "$party"
    ! as "$party" 'gossip-price org join acme' >/dev/null || die "$party installed a change without accepting it"
    follow "$party" docs/guides/consortium.md FINGERPRINT= >/dev/null
  done
  join_and_start epsilon "$FINGERPRINT"
  wait_for 90 "the change has taken effect" has_round beta "$change"
  wait_for 60 "the others have disconnected alpha" is_cut_off alpha
  wait_for 60 "epsilon sees four members" sees_all epsilon
  as alpha 'docker compose stop' >/dev/null
  as gamma 'docker compose stop node' >/dev/null # the quorum now depends on epsilon
  last=$(utc "$(next_round) + $((3 * ROUND)) seconds")
  for party in beta delta epsilon; do
    wait_for 60 "$party has stored round $last" has_round "$party" "$last"
    rows "$party" | gossip-price verify --signers "$work/$party/accepted" --complete \
      --from "$first" --to "$last" | tail -n 2 >&2
  done
  [ "$(docker inspect -f '{{.Id}} {{.State.StartedAt}}' "$(as beta 'docker compose ps -q node')")" = "$starts" ] ||
    die "the change restarted a node"
}

# check_secrets looks for each key in the other directories, all command output, and the containers' settings
# and logs.
check_secrets() {
  local party secret found
  for party in "${!INDEX[@]}"; do
    if uses_systemd "$party"; then
      in_sandbox systemctl show gossip-price-acme >>"$work/transcript"
    else
      as "$party" 'docker compose logs; docker compose ps -a -q | xargs docker inspect' >/dev/null
    fi
  done
  for party in "${!INDEX[@]}"; do
    secret=$(jq -er .crypto.ciphertext "$work/$party/node.key" 2>/dev/null || cat "$work/$party/node.key")
    found=$(grep -rlFi -- "$secret" "$work")
    [ "$found" = "$work/$party/node.key" ] || die "$party's key appears in: $found"
  done
  say "each key is only in its owner's node.key"
}

clean_up() {
  local status=$? party
  trap - EXIT
  [ "$status" = 0 ] || grep -v '^{"id"' "$work/transcript" | tail -n 40 >&2 || true
  [ "$status" = 0 ] || [ -z "$sandbox" ] || in_sandbox systemctl status --no-pager gossip-price-acme >&2 || true
  for party in "${!INDEX[@]}"; do
    [ -e "$work/$party/docker-compose.yaml" ] || continue
    [ "$status" = 0 ] || as "$party" 'docker compose logs --no-color --tail=10 node' >&2 || true
    as "$party" 'docker compose down -v --timeout 5' >/dev/null || say "docker compose down failed for $party"
  done
  [ -z "$replay" ] || kill "$replay"
  halt_systemd
  wait
  rm -rf "$work"
  exit "$status"
}

main() {
  local party
  need jq jq
  need curl curl
  need ip iproute2
  work=$(mktemp -d)
  trap clean_up EXIT
  chmod 755 "$work"
  mkdir "$work/post" "$work/bin"
  install "$(command -v gossip-price)" "$work/bin/" # where every user can run it
  PATH=$work/bin:$PATH
  for party in "${!INDEX[@]}"; do
    mkdir -m 700 "$work/$party"
    [ "$(id -u)" != 0 ] || chown $((42000 + INDEX[$party])):42000 "$work/$party"
  done
  boot_systemd delta "$work/delta" "$work/transcript" || skipped "a member's systemd unit, because systemd can't be started here"
  # `docker network inspect bridge` has no gateway until Docker has been restarted once.
  host=$(ip -json -4 address show docker0 | jq -er '.[0].addr_info[0].local')
  gossip-price replay-prices --addr "$host:$PORTS" 2>/dev/null &
  replay=$!
  found
  replace_alpha
  check_secrets
  say "passed in $SECONDS s"
}

main
