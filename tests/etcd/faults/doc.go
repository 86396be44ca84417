// Package faults gives the tests of etcd's API the cluster that `flotilla init` writes, and kills,
// pauses and cuts off its processes. It needs Linux, and the binary that FLOTILLA_BIN names.
//
// Start returns a cluster, Cluster.Open adds a keyspace, and Keyspace.Inject runs one Fault. A cut
// is silent, and what was sent during it arrives afterwards. It does not affect etcd's clients, so
// they can still ask a gateway that has lost touch with the cluster.
//
// A fault of the sequencer hits the store that leads the journal just before. With Takeover, it fails
// unless another store leads the journal while the fault lasts, and the other gateways accept writes again.
package faults
