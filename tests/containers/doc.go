// Package containers tests the container file, the Compose file and the Helm chart in deploy,
// without a container engine. `make campaign NAME=containers` tests the first two. It is a module
// of its own, so that the product does not depend on the parsers.
//
// The files are validated against the schemas of pinned modules. As root on Linux, their containers
// also run: each has its own network, mounts, host name and process ids, and a root directory with
// only what the container file copies. A name server of the test serves their names, which are at
// first missing or outdated. The test itself runs in new namespaces, and so neither changes nor
// reaches the machine's network.
//
// `make campaign NAME=chart` runs the tests of deploy/helm, with the commands of
// docs/run/kubernetes.md. They use the real helm, kubectl, etcd, kube-apiserver,
// kube-controller-manager and kube-scheduler. The test stands in for the kubelet, the provisioner
// of volumes, the proxy of Services and cert-manager. It builds the last release from the
// repository's history, unless FLOTILLA_RELEASED_BIN names that binary. The programs must be in the
// PATH, and conda-forge has them:
//
//	micromamba create -p DIR -c conda-forge kubernetes-helm kubernetes-client kubernetes-server etcd
//
// The tests that decide each pod's address and DNS record run the output of helm template without a
// control plane. They ignore the periods of probes, and wait only for readiness.
package containers
