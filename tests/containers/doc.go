// Package containers tests the container file, the Compose file and the Kubernetes manifests in
// deploy, without a container engine. `make campaign NAME=containers` runs it. It is a module of its
// own, so that the product does not depend on the parsers.
//
// The files are validated against the schemas of pinned modules. As root on Linux, their containers
// also run: each has its own network, mounts, host name and process ids, and a root directory with
// only what the container file copies. A name server of the test serves their names, which are at
// first missing or outdated. The test itself runs in new namespaces, and so neither changes nor
// reaches the machine's network.
//
// The commands of deploy/kubernetes/README.md drive the test of the manifests, with a stand-in for
// kubectl. It ignores the periods of probes and the pauses of updates, and waits only for readiness.
// The script for rollouts runs there too, and also against a model of pods that fail in various ways.
//
// `make campaign NAME=chart` runs the tests of deploy/helm, with the commands of
// docs/run/kubernetes.md. They use the real helm, kubectl, etcd, kube-apiserver,
// kube-controller-manager and kube-scheduler. The test stands in for the kubelet, the provisioner of
// volumes, the proxy of Services and cert-manager. It builds the last release from the repository's
// history, unless FLOTILLA_RELEASED_BIN names that binary. The programs must be in the PATH, and
// conda-forge has them:
//
//	micromamba create -p DIR -c conda-forge kubernetes-helm kubernetes-client kubernetes-server etcd
//
// The files in deploy/kubernetes are generated from the chart. After a change of its templates, run:
//
//	make campaign NAME=chart FLAGS='-run GeneratesTheManifests -update'
package containers
