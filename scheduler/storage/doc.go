// Package storage holds the scheduler's durable state.
//
// Start with KV, an ordered map whose only write is Commit, a transaction of conditions
// and operations. Etcd implements it for production and Memory for tests; both pass the
// same conformance tests.
//
// Invariant: every leader-only write goes through Guarded, which adds the leader key to
// the conditions of each transaction. etcd checks and writes atomically, so a deposed
// leader cannot change anything, however late its write arrives.
//
// A Commit that returns ErrConflict or ErrGuardLost had no effect. After any other error
// its outcome is unknown, and it may still take effect later: see Replace and Bound.
//
// The package handles only keys and bytes. paths.go names the keys, and FORMAT.md
// describes their values.
package storage
