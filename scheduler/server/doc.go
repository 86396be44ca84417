// Package server is one member of the scheduler: etcd inside, an election, and
// PD's protocol on one gRPC port.
//
// Start with Config and Start. A Server listens, opens its data directory, runs its etcd member
// and campaigns. While it leads it has a term: ids, timestamps, the cluster model and the
// garbage collector, created and discarded together. Calls that need the leader find the term
// through one pointer, which is nil on a follower.
//
//	listen ─ etcd member ─ elector ─┬─ not leading: "not leader"
//	                                └─ term{ids, oracle, cluster, gc} ─ handlers
//
// The port serves pdpb.PD, the two etcd calls that TiKV's clients make (KV over
// the safe point's key, Cluster.MemberList), an empty meta_storagepb, health and
// reflection. etcd itself has no client port, and without other members no peer
// port.
//
// Package scheduler/internal/member runs etcd, owns the data directory, and adds and removes
// members; run.go connects it to the server. Followers forward (forward.go, forward_http.go).
//
// A term follows the time on which the hosts agree, and not this member's date (clocks.go).
//
// Invariants: only errors.go makes protocol errors; a call of another
// cluster is refused by its cluster id, but never before this member knows its
// own, because clients end their process on that answer; calls that are not
// offered say Unimplemented.
//
// Package scheduler/api serves HTTP.
package server
