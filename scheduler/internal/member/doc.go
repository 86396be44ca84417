// Package member runs the etcd member inside a scheduler.
//
// Start with [OpenDir], [New] and [Member.Start]. The member gives its scheduler a replicated
// database ([Member.KV]), and tells the election whose turn it is to lead. It knows nothing of PD's
// protocol or of stores. etcd has no client port here, and without other members no peer port.
//
// # Starting
//
// A member with data checks etcd's files and starts (embed.go). A member without data joins a
// running cluster (join.go), or asks the others of initial-cluster (founders.go) whether it must
// create their cluster or join it (founding.go). A member with a new peer URL has it recorded before
// it serves (move.go). A member that cannot be in its cluster ends with [*Excluded].
// One that has lost all others can continue alone (survivor.go).
//
// The data directory belongs to one process (datadir.go). An interrupted first start is undone at
// the next one (first_start.go).
//
// # Running
//
// The members talk through a port that applies the scheduler's TLS settings (peer_port.go). Each
// keeps its database below the quota (quota.go), and passes etcd's warnings to the scheduler's log
// (etcd_log.go).
//
// On the leader, a [Roster] adds and removes members (membership.go) and transfers the leadership
// (leader.go). It makes one change at a time, as seats.go decides.
package member
