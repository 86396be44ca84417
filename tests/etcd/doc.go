// Package etcd runs unmodified programs that were written for etcd against gateways: Kubernetes's
// API server and controller manager, etcdctl, and Patroni's module etcd3. Everything listens on
// loopback. Kubernetes has no nodes, so its pods stay pending.
//
// The tests run only through `make etcd-kubernetes`, and take the programs from PATH:
//
//	micromamba create -p ~/kubernetes -c conda-forge kubernetes-server etcd
//	PATH=~/kubernetes/bin:$PATH make etcd-kubernetes
//
// The test of Patroni is skipped without Debian's packages patroni and python3-etcd.
// ETCD_FLAGS="-logs DIR" keeps the data and the logs of all processes.
package etcd
