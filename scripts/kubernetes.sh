#!/usr/bin/env bash
# Tests deploy/kubernetes/gossip-price.yaml in a single-machine cluster, with the commands in
# docs/guides/kubernetes.md: rows appear, the database fails, a pod is deleted, a member joins, and all nodes
# restart in turn and then together.
# usage: docker build -t gossip-price:local . && scripts/kubernetes.sh
#
# Requires root on Linux and the image in Docker. The cluster runs in its own namespaces, without internet
# access, on recorded prices. The script removes everything it creates.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=scripts/lib.sh
. scripts/lib.sh
# shellcheck source=scripts/kubernetes/cluster.sh
. scripts/kubernetes/cluster.sh

readonly IMAGE=gossip-price:local ROUND=10 PATIENCE=240 # seconds
readonly OWNER="postgres://postgres@$MACHINE/postgres?sslmode=require"

workdir= # contains all files of the run

# follow runs a code block exactly as written: follow FILE TEXT
follow() {
  local commands
  say "$1: $2"
  commands=$(block "$1" "$2")
  bash -e -o pipefail -c "$commands" >&2
}

acme() { kubectl -n acme "$@"; }
sql() { "$TEST_POSTGRESBIN/psql" "$OWNER" -At -c "$1"; }
rows_reach() { [ "$(sql "SELECT count(*) FROM prices ${2:-}")" -ge "$1" ]; }
as_postgres() {
  setpriv --reuid nobody --regid nogroup --clear-groups "$TEST_POSTGRESBIN/$1" "${@:2}" >/dev/null
}
database() { as_postgres pg_ctl -D db/data -l db/log "$1"; }

# get requests a URL from inside a pod, using the cluster's DNS: get URL
get() { acme exec bootstrap-0 -- /gossip-price healthcheck --url "$1"; }
get_metrics_port() { kubectl get --raw "/api/v1/namespaces/acme/pods/node1-0:9100/proxy$1"; }
members_ready() { [ "$(acme get pods -l role=member --no-headers | grep -c ' 1/1 ')" = "$1" ]; }
starts() { acme get pods "$@" -o jsonpath='{.items[*].status.containerStatuses[*].containerID}'; }
journal() { stat -c 'inode %i, made %W, mode %a' "volumes/$1/acme.db"; }
has_roster() { [[ $(acme logs "$1") == *'roster reloaded'* ]]; }

need_programs() {
  local program
  [ "$(id -u)" = 0 ] || die "only root can run a kubelet"
  for program in etcd coredns kubectl kubelet kube-{apiserver,controller-manager,scheduler,proxy}; do
    have "$program" || die "$program is missing; add it to PATH. These conda-forge packages provide everything:" \
      "kubernetes-server kubernetes-node kubernetes-client etcd coredns"
  done
  quietly docker image inspect "$IMAGE" || die "the image is missing; run: docker build -t $IMAGE ."
  need containerd containerd
  need /usr/lib/cni/bridge containernetworking-plugins
  need catatonit catatonit
  need ip iproute2
  need iptables iptables
  need openssl openssl
  need_postgres
}

# export_images saves the product's image and a pause image, and copies the binary out.
export_images() {
  local container
  tar -chC "$(dirname "$(command -v catatonit)")" catatonit |
    docker import --change 'ENTRYPOINT ["/catatonit", "-P"]' - "$PAUSE_IMAGE" >/dev/null
  docker save -o "$workdir/images.tar" "$IMAGE" "$PAUSE_IMAGE"
  docker rmi "$PAUSE_IMAGE" >/dev/null
  container=$(docker create "$IMAGE")
  docker cp "$container:/gossip-price" "$workdir/"
  docker rm "$container" >/dev/null
}

start_database() {
  install -d -o nobody db
  as_postgres initdb -D db/data -U postgres --auth trust --no-sync
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=db -addext "subjectAltName=IP:$MACHINE" \
    -keyout db/data/server.key -out db/data/server.crt 2>/dev/null
  chown nobody db/data/server.*
  cp db/data/server.crt ca.pem
  printf '%s\n' "listen_addresses = '*'" "unix_socket_directories = ''" 'ssl = on' >>db/data/postgresql.conf
  printf 'hostssl all %s all %s\n' postgres trust all scram-sha-256 >db/data/pg_hba.conf
  database start
}

# give_role creates a member's database role, as in step 3 of docs/guides/deploy.md: give_role NAME
give_role() {
  local url="postgres://acme_$1:password$1@$MACHINE/postgres?sslmode=verify-full&sslrootcert="
  GP_DATABASEURL=$OWNER GP_NODEDATABASEURL=${url}ca.pem ./gossip-price migrate >/dev/null
  sed -i /^GP_DATABASEURL=/d "acme/$1.env"
  echo "GP_DATABASEURL='$url/etc/gossip-price/ca.pem'" >>"acme/$1.env"
}

start_network() {
  local name
  ./gossip-price org new acme >/dev/null
  sed -i -E '/^GP_(FETCHPRICEINTERVAL|SETTLEPERIOD|FLUSHINTERVAL)=/d' acme/network.env
  printf 'GP_%s\n' "FETCHPRICEINTERVAL=${ROUND}s" SETTLEPERIOD=5s FLUSHINTERVAL=5s \
    "PRICEURL=http://$MACHINE:8080" >>acme/network.env
  for name in node{1..4}; do
    give_role "$name"
  done
  follow docs/guides/kubernetes.md 'kubectl create namespace'
  follow docs/guides/kubernetes.md 'for n in node1'
  wait_for "$PATIENCE" "there are rows" rows_reach 2
  follow docs/guides/kubernetes.md 'kubectl -n acme wait'
  wait_for 60 "the prices Service responds" get http://prices:9000/v1/prices/latest
  [[ $(get_metrics_port /metrics) == *gossip_price_* ]] || die "the metrics port serves no metrics"
  ! quietly get_metrics_port /healthz || die "the metrics port also serves /healthz"
  [ "$(stat -L -c %a kubelet/pods/*/volumes/*secret/secrets/GP_PRIVATEKEY | sort -u)" = 440 ] ||
    die "a secret's mode is not 0440"
  acme wait --for jsonpath='{.status.disruptionsAllowed}=1' poddisruptionbudget members >&2
}

# lose_database stops the database, and deletes a pod while no member is ready.
lose_database() {
  local since others before
  since=$(sql 'SELECT max(round_time) FROM prices')
  others=$(starts -l 'node!=node1')
  before=$(journal node1)
  database stop
  wait_for $((2 * PATIENCE)) "no member is ready" members_ready 0
  acme delete pod node1-0 >&2
  wait_for "$PATIENCE" "node1 is reachable by name again" quietly get http://node1:9000/v1/prices/latest
  [ "$(journal node1)" = "$before" ] || die "the journal was $before, and is $(journal node1)"
  database start
  wait_for "$PATIENCE" "all members are ready" members_ready 4
  wait_for "$PATIENCE" "each round of the outage has its row" \
    rows_reach "$(sql "SELECT floor(extract(epoch FROM now() - '$since') / $ROUND)")" \
    "WHERE round_time > '$since' AND round_time <= '$(sql 'SELECT now()')'"
  [ "$(starts -l 'node!=node1')" = "$others" ] || die "the outage restarted a node"
}

# add_member adds node5, then stops node4 so that the quorum depends on node5.
add_member() {
  local before since name
  before=$(starts -l 'node notin (node4, node5)')
  ./gossip-price org change acme --add node5 --at +2m >/dev/null
  follow docs/guides/kubernetes.md 'kubectl -n acme create configmap roster'
  give_role node5
  tr -d "'" <acme/node5.env | acme create secret generic node5 --from-env-file /dev/stdin >&2
  sed s/node1/node5/g deploy/kubernetes/gossip-price.yaml | acme apply -f - >&2
  for name in bootstrap node{1..4}; do
    wait_for "$PATIENCE" "$name has the new roster" has_roster "$name-0"
  done
  acme scale statefulset node4 --replicas 0 >&2
  since=$(sed -n 's/.* from=\([^ ]*\) # node5/\1/p' acme/roster.txt)
  wait_for "$PATIENCE" "node5 signs" rows_reach 2 \
    "WHERE round_time >= greatest('$since', '$(sql 'SELECT now()')'::timestamptz)"
  [ "$(starts -l 'node notin (node4, node5)')" = "$before" ] || die "the change restarted a node"
  acme scale statefulset node4 --replicas 1 >&2
  wait_for "$PATIENCE" "all members are ready" members_ready 5
}

explain_failure() {
  local pod
  tail -n 5 logs/* || true
  acme get pods,events || return 0
  for pod in $(acme get pods -o name); do
    acme logs --prefix --tail 20 "$pod" || true
  done
}

# try_manifest runs as PID 1 of its namespace, so the kernel kills all other processes when it exits.
try_manifest() {
  cd "$1"
  trap '[ $? = 0 ] || explain_failure >&2' EXIT
  start_cluster
  make_volumes node{1..5}
  start_database
  daemon ./gossip-price replay-prices --addr "$MACHINE:8080"
  start_network
  lose_database
  add_member
  follow docs/guides/kubernetes.md 'for n in bootstrap'
  follow docs/guides/kubernetes.md 'kubectl -n acme rollout restart'
  for node in node{1..4}; do acme rollout status statefulset "$node" --timeout 5m; done
  wait_for "$PATIENCE" "new rows appear" rows_reach 2 "WHERE round_time > '$(sql 'SELECT now()')'"
  acme exec node5-0 -- /gossip-price prices --all --json |
    ./gossip-price verify --signers acme/roster.txt --network acme | tail -n 2 >&2
}

clean_up() {
  rm -rf "$workdir"
  rmdir /sys/fs/cgroup/{,*/}k8s.io/{*/,} 2>/dev/null || true # only empty control groups can be removed
}

main() {
  need_programs
  workdir=$(mktemp -d)
  trap clean_up EXIT
  chmod 755 "$workdir" # for the database's user
  cp -r docs deploy "$workdir"
  export_images
  unshare --net --mount --uts --ipc --pid --fork --kill-child --mount-proc \
    scripts/kubernetes.sh inside "$workdir"
  say "passed in $SECONDS s"
}

if [ "${1:-}" = inside ] && [ $$ = 1 ]; then try_manifest "$2"; else main; fi
