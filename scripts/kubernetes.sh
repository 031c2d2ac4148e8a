#!/usr/bin/env bash
# Tests deploy/kubernetes in a single-machine cluster, with the commands in docs/guides/kubernetes.md. It deploys a
# network with a relay and a mirror. While a client reads prices, it upgrades the nodes, replaces a member, restarts
# every node, stops the relay's first RPC provider and drains the machine. Finally, the database fails.
# It prints the client's failed requests and the contract's longest time without a price.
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
# shellcheck source=scripts/kubernetes/network.sh
. scripts/kubernetes/network.sh
# shellcheck source=scripts/kubernetes/readers.sh
. scripts/kubernetes/readers.sh
# shellcheck source=scripts/kubernetes/trial.sh
. scripts/kubernetes/trial.sh

readonly IMAGE=gossip-price:local ROUND=10 PATIENCE=240 # seconds

workdir= # contains all files of the run

# follow runs a code block exactly as written: follow FILE TEXT
follow() {
  local commands
  say "$1: $2"
  commands=$(block "$1" "$2")
  bash -e -o pipefail -c "$commands" >&2
}

acme() { kubectl -n acme "$@"; }

need_programs() {
  local program
  [ "$(id -u)" = 0 ] || die "only root can run a kubelet"
  for program in etcd coredns kubectl kubelet kube-{apiserver,controller-manager,scheduler,proxy}; do
    have "$program" || die "$program is missing; add it to PATH. These conda-forge packages provide everything:" \
      "kubernetes-server kubernetes-node kubernetes-client etcd coredns"
  done
  for program in anvil cast; do
    have "$program" || die "$program is missing; install Foundry (https://getfoundry.sh)"
  done
  quietly docker image inspect "$IMAGE" || die "the image is missing; run: docker build -t $IMAGE ."
  need containerd containerd
  need /usr/lib/cni/bridge containernetworking-plugins
  need catatonit catatonit
  need curl curl
  need ip iproute2
  need iptables iptables
  need jq jq
  need openssl openssl
  need socat socat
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
  mkdir "$workdir/bin"
  docker cp "$container:/gossip-price" "$workdir/bin/"
  docker rm "$container" >/dev/null
}

explain_failure() {
  local pod
  tail -n 5 logs/* || true
  acme get pods,events || return 0
  for pod in $(acme get pods -o name); do
    acme logs --prefix --tail 20 "$pod" || true
  done
}

# try_manifests runs as PID 1 of its namespace, so the kernel kills all other processes when it exits.
try_manifests() {
  cd "$1"
  PATH=$PWD/bin:$PATH
  trap '[ $? = 0 ] || explain_failure >&2' EXIT
  start_cluster
  make_volumes node{1..5} relay1 mirror1
  start_database
  daemon gossip-price replay-prices --addr "$MACHINE:8080"
  start_network
  start_chain
  start_relay
  start_mirror
  check_metrics_jobs
  change_settings
  run_trial
  depend_on_new_member
  lose_database
  restart_together
  verify_rows node5-0
  verify_rows mirror1-0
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

if [ "${1:-}" = inside ] && [ $$ = 1 ]; then try_manifests "$2"; else main; fi
