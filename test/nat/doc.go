// Package nat tests real node processes in Linux network namespaces, some of them behind NAT routers. It
// needs root, iproute2 and nftables. Run it with scripts/slow.sh ./test/nat.
package nat
