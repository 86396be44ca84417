// Package undo puts transactional keys back to an earlier moment, for flotilla undo. ADR 0073 gives
// the reasons.
//
// An undo is the difference between two snapshots: the earlier one, from the cluster or a backup,
// and the cluster's at the time of the preview (changes.go). Neither changes, so the difference is
// never stored. The preview reads it once, which also verifies the source, and the writes read it
// again. A local journal has only the two timestamps (plan.go), and a hold keeps them readable.
//
// # Invariants
//
//  1. Only keys of that difference are written.
//  2. A key that has a version after the preview is not written (keys.go). This includes deletions,
//     puts of the same value, and the undo's own writes, so a continued run can start at the first key.
//  3. If such a version may have vanished, through garbage collection or a range deletion, the undo
//     fails, and needs a new preview.
//
// An etcd keyspace follows the same rules, but is not served from the first write until all
// keys have been read back (etcd.go).
package undo
