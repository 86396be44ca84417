// Package groups is a tenant of the simulation that runs Raft groups on the real log
// store.
//
// Every machine runs a store: one logstore.Store, and a raft.Node for each of its groups.
// The store imitates only raftstore's order of effects. A round collects the nodes'
// output, the log is written and synced concurrently, votes and acknowledgements wait for
// the sync, apply lags, and the applied state becomes durable after the log. Clients read
// and write eight registers per group.
//
// Each group has a Judge, which records all disk writes, commits, applied entries,
// responses and leases. It checks these invariants after every event:
//
//   - A term has one leader. Two logs that share an entry share all earlier entries. A
//     leader has every entry that was committed before its term.
//   - An entry is on a majority of disks when it is committed, and stays there. All
//     members apply the same command at an index, in order, and only when it is on their
//     own disk.
//   - Terms and commit indexes do not decrease while a process runs, a vote does not
//     change within a term, and a disk loses no synced data.
//   - No two stores can serve lease reads at once. No leader commits while another store
//     can serve them.
//   - A read sees every write that was acknowledged before it began. A rejected write has
//     no effect. Every operation is answered once.
//
// After the faults, every group must converge to one leader, equal replicas and counters
// at zero.
package groups
