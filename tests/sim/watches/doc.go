// Package watches runs the product's change feed and client.Watch in a simulated cluster, and judges them.
//
// The record has every version, from the first replica that applies it. Watchers follow random ranges
// with random options, stop anywhere, and resume from their positions. Some read slowly. Their streams
// are delayed, break and fall silent. These rules hold throughout:
//
//   - No version appears at or below a mark that a store has sent or a watch has delivered. The start of
//     a watch without contents is not such a mark.
//   - A watch delivers each version of the record once, in the order of its key, and before a later mark.
//     With Watch.Transactions they arrive as whole transactions, in the order of their commits.
//   - A reset has the contents at its time. A version may be missing only if it was deleted with a range,
//     and a watcher's copy has no such version at a later mark.
//   - A watch fails only as too old, and only below a point up to which stores may delete.
//   - A raw key never goes back, except by a reset. At a mark it reflects all acknowledged writes.
//
// When the faults have ended, every watcher must catch up, although writes continue and it stays slow.
// The feeds must then release their watches and buffered changes.
//
// Deleting a range breaks the rules of transactions. So the first third of the keys belongs to this
// package, which changes them by one-phase commits, raw writes and deletions of ranges (writes.go).
// The cluster's clients use the other keys, often in the same regions.
package watches
