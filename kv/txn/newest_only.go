package txn

import (
	"slices"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// A read with NewestOnly is TiKV's isolation level RCCheckTS. Its client wants the newest committed
// values, and reuses an old timestamp instead of fetching one. So the read fails with WriteConflict
// if a key may have changed since then, and the client repeats it at a new timestamp.

// horizon returns the latest time of the locks and versions that a read looks at.
func (r *Read) horizon() uint64 {
	if r.NewestOnly {
		return percolator.Newest
	}
	return r.At
}

// mayOutdate reports whether a lock fails a read with NewestOnly. Whatever its times are, the
// lock's transaction may have been acknowledged to its client already.
func (r *Read) mayOutdate(l *mvcc.Lock) bool {
	return (l.Kind == mvcc.Put || l.Kind == mvcc.Delete) && !slices.Contains(r.Resolved, l.Start)
}

// outdated returns the error of a read with NewestOnly. commit is 0 for a lock.
func (r *Read) outdated(user []byte, start, commit uint64) error {
	return &percolator.WriteConflict{Start: r.At, ConflictStart: start, ConflictCommit: commit, Key: user, Reason: percolator.NewerThanRead}
}
