// Package topology gives every change of stores, regions, operators, settings and the plan a
// revision, and serves the changes to watchers.
//
// A [Feed] belongs to one term of the scheduler's leader. It keeps the newest changes in one ring
// that all watchers share. The code that makes a change only appends it: watchers read the ring
// without a lock, another goroutine wakes them, and the first one that needs a change encodes it.
//
// A [Watcher] is only a position in the ring. If the ring no longer has the changes after that
// position, or the position is from another term, the watcher gets a snapshot in pages. A snapshot
// keeps an old view of the regions in memory, so the feed limits their number and their age.
//
// The package knows neither gRPC nor HTTP. It encodes a [Message] for both.
package topology
