// Package sim is the kernel of a deterministic cluster simulation: events on a virtual
// clock, a network, and machines with a disk, a clock and a process each. A tenant
// supplies the code that runs on the machines.
//
// Start with World, Network, Machine and Plan.
//
//	World     the event heap, the true time, the running hash, the time line
//	Network   long-tailed delays, loss, duplicates, one-way partitions, clogging
//	Machine   a process that can be killed at any effect, paused and restarted;
//	          a disk that tears and loses writes (package disk); a drifting clock
//	Tasks     sequential code of a process, such as a client, as coroutines
//	Plan      the faults of a run, drawn from the seed in advance: a list that
//	          can be printed, minimized (Shrink) and replayed
//	Tenant    takes a Run and returns a Report; Campaign runs it with many seeds
//
// All events run on one goroutine, in an order that the seed determines. The same Run
// gives the same hash over all messages, writes and responses; a test runs seeds twice to
// check this. Each purpose has its own random stream, so removing a fault from a plan
// does not change the other draws.
//
// The plan's faults happen until Run.Length. Heal then ends them all, and the tenant must
// converge within a bounded time. Safety is checked after every event, liveness at the
// end.
//
// The fault model has two limits: synced data is never damaged, and clocks drift by at
// most DriftPerMille. Any number of machines may be down or partitioned at once. A tenant
// must keep its guarantees under every plan.
package sim
