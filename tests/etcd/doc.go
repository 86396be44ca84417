// Package etcd runs unmodified programs that were written for etcd against gateways: Kubernetes's
// API server and controller manager, etcdctl, and Patroni's module etcd3. Everything listens on
// loopback. Kubernetes has no nodes, so its pods stay pending. The cluster is that of package
// faults, whose sequencer is killed, paused and cut off while Kubernetes creates pods.
// Kubernetes moves there from etcd and back by snapshots, while its controllers keep running.
//
// The tests run only through `make campaign NAME=etcd-kubernetes`, and take the programs from PATH:
//
//	micromamba create -p ~/kubernetes -c conda-forge kubernetes-server etcd
//	PATH=~/kubernetes/bin:$PATH make campaign NAME=etcd-kubernetes
//
// The test of etcdutl builds it, and a current etcd, from the module in tools/etcd.
// The tests of tokens also need nginx and npm, from which they install the client etcd3.
// The test of Patroni is skipped without Debian's packages patroni, python3-etcd and python3-idna.
// A failed test names the directory with the data and the logs of all processes.
package etcd
