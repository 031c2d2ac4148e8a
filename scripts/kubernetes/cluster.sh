# Starts a single-node Kubernetes cluster for scripts/kubernetes.sh. Source this file; don't run it.
# It must run in its own network, mount and PID namespaces, and keeps its files in the current directory.
# The cluster is unreachable from outside, so all components share one token and skip certificate checks.
# shellcheck shell=bash

readonly MACHINE=10.24.0.1 PODS=10.24.1.0/24 SERVICES=10.24.2.0/24 PAUSE_IMAGE=gossip-price/pause:local

# daemon starts a program with its own log file. The program exits with the PID namespace: daemon COMMAND...
daemon() { "$@" >>"logs/$(basename "$1").log" 2>&1 & }

quietly() { "$@" >/dev/null 2>&1; }

# isolate hides the host's directories and kernel settings from the cluster, and gives the cluster an address.
isolate() {
  local path
  mount --make-rshared /
  for path in /run /var/lib /var/log; do
    mount -t tmpfs tmpfs "$path"
  done
  for path in vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops,keys/root_max{keys,bytes}}; do
    cp "/proc/sys/$path" "/run/${path##*/}" # otherwise the kubelet would change these on the host
    mount --bind "/run/${path##*/}" "/proc/sys/$path"
  done
  hostname machine
  ip link set lo up
  ip link add machine type bridge
  ip address add "$MACHINE/24" dev machine
  ip link set machine up
  ip route add default dev machine # it leads nowhere, but Services need a route
}

start_control_plane() {
  local token
  token=$(openssl rand -hex 16)
  echo "$token,admin,admin,system:masters" >tokens.csv
  openssl genrsa -out accounts.key 2048 2>/dev/null
  export KUBECONFIG=$PWD/kubeconfig KUBECACHEDIR=$PWD/cache
  {
    kubectl config set-cluster own --server "https://$MACHINE:6443" --insecure-skip-tls-verify
    kubectl config set-credentials admin --token "$token"
    kubectl config set-context own --cluster own --user admin
    kubectl config use-context own
  } >/dev/null
  daemon etcd --data-dir /run/etcd
  daemon kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address "$MACHINE" --cert-dir certs \
    --token-auth-file tokens.csv --authorization-mode RBAC --service-cluster-ip-range "$SERVICES" \
    --service-account-issuer own --service-account-key-file accounts.key \
    --service-account-signing-key-file accounts.key --kubelet-preferred-address-types InternalIP
  wait_for 180 "the API server is ready" quietly kubectl get --raw /readyz
  daemon kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 \
    --flex-volume-plugin-dir /run/plugins
  daemon kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0
}

# start_runtime starts containerd and imports images.tar.
start_runtime() {
  mkdir cni
  cat >cni/pods.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [
  {"type": "bridge", "isDefaultGateway": true, "ipam": {"type": "host-local", "subnet": "$PODS"}}]}
END
  cat >containerd.toml <<END
version = 2
root = "$PWD/containerd"
[plugins."io.containerd.internal.v1.opt"]
path = "/run/opt"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "$PAUSE_IMAGE"
restrict_oom_score_adj = true # so that it needs no CAP_SYS_RESOURCE
cni = {bin_dir = "/usr/lib/cni", conf_dir = "$PWD/cni"}
END
  daemon containerd --config containerd.toml
  wait_for 60 "containerd is ready" quietly ctr version
  ctr --namespace k8s.io images import images.tar >/dev/null
}

start_kubernetes_node() {
  cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDNS: [$MACHINE]
clusterDomain: cluster.local
resolvConf: ""
volumePluginDir: /run/plugins
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
oomScoreAdj: 0
evictionHard: {memory.available: 100Mi} # no disk thresholds, because the host's disk may be nearly full
imageGCHighThresholdPercent: 100
END
  daemon kubelet --config kubelet.yaml --kubeconfig "$KUBECONFIG" --root-dir "$PWD/kubelet" \
    --node-ip "$MACHINE"
  daemon kube-proxy --kubeconfig "$KUBECONFIG" --cluster-cidr "$PODS" --oom-score-adj 0 \
    --conntrack-max-per-core 0
  cat >Corefile <<END
cluster.local {
  kubernetes {
    kubeconfig $KUBECONFIG own
  }
}
END
  daemon coredns -conf Corefile
  wait_for 180 "the Kubernetes node is ready" quietly kubectl wait --for condition=Ready node/machine
}

# make_volumes creates a PersistentVolume for each name. They are local volumes, because hostPath ignores fsGroup.
make_volumes() {
  local name
  for name in "$@"; do
    mkdir -p "volumes/$name"
    kubectl create -f - >/dev/null <<END
apiVersion: v1
kind: PersistentVolume
metadata: {name: $name}
spec:
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteOnce]
  claimRef: {namespace: acme, name: data-$name-0}
  local: {path: $PWD/volumes/$name}
  nodeAffinity:
    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}
END
  done
}

start_cluster() {
  mkdir logs
  isolate
  start_control_plane
  start_runtime
  start_kubernetes_node
}
