// Package stores is a tenant of the simulation that runs whole stores with many small
// regions.
//
// Every machine steps a raftstore.Store manually, with its real workers, log writer,
// appliers, leases and recovery. The store uses the real log store on the machine's disk,
// and an in-memory engine that gives only the engine's minimal crash guarantee. Its parts
// step at different times: rounds continue during a log write, and committed entries may
// wait long to be applied. A store may crash before any message, log group or engine
// batch. It sees the simulation only as a clock, a transport, a disk and a scheduler.
//
// Start with cluster, process and judge. The key space holds registers, each with a
// history, and scratch keys between them. The clients' region caches are often stale. A
// model scheduler accepts the leaders' reports, allocates ids, and issues one operator
// after another, sensible or not. Some of its messages are lost in each direction.
//
// These invariants hold after every effect:
//
//   - A region has one leader per term, and no two leaders hold a lease on the same key.
//   - An applied entry is the same everywhere, is in the machine's own log, and was in a
//     majority of logs.
//   - A machine's regions do not overlap, even after a crash. A peer id names one peer.
//   - Rows that are mirrored in memory equal the engine's rows.
//   - Every request is answered once, and clients observe valid register histories.
//
// At the end, within a bounded time, the regions must tile the key space. Each must have
// a leader, accept writes, have the members that the scheduler requested, and hold equal
// data on all of them. No machine may keep any other peer, log or row.
//
// [RunOn] runs the stores on another Raft, and limits what happens to their regions. [OldCopies] and
// [MissedSplits] add one scripted event to such a run.
//
// [Transactions] is a second tenant on the same stores. It has the product's transactional
// client, executor and garbage collection in place of the registers. [Scheduled] is a third. It
// has the product's scheduler in place of the model scheduler. [Watches] adds the change feed to the second,
// [Expiry] adds keys with deadlines, and [Keyspaces] adds keyspaces and readers whose clocks are ahead.
package stores
