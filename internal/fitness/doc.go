// Package fitness decides whether a store should lead regions.
//
// Raft replaces a leader that is dead. It keeps one whose disk is full or slow, or that gets no
// timestamps, because such a leader still sends heartbeats. So:
//
//  1. Each store passes its observations to a [Monitor] at every tick, and gets its [Condition].
//  2. It sends the condition to the other stores with its pings, and its [Weakness] to the scheduler.
//  3. A weak store transfers each of its leaders to a voter that is less weak, if there is one.
//  4. The stores and the scheduler prefer the least weak store whenever they choose a leader.
//
// A leader only moves to a store that is strictly better, so leaders come to rest. If all stores
// have the same fault, they stay where they are.
//
// The package is pure. docs/adr/0050-partial-failures.md has the reasons.
package fitness
