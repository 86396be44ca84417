package txn

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// After an outage, a key can outlast its deadline by hours. A request that is about the present must
// not act on such a key, but hiding the key would make a snapshot differ from the history that watches
// and backups see. So the request fails with Overdue until the key is deleted, and its client retries.
//
// The deletion commits after the timestamp of every read that has waited for it, so their snapshots
// keep the key. Such a read then fails with WriteConflict, and needs a new timestamp. For example:
//
//	time  event
//	  10  the deadline passes during an outage
//	  50  a get at 50 fails with Overdue
//	  51  the deletion commits
//	  52  the get at 50 fails with WriteConflict, and a get at 52 finds no key

const (
	// maxOverdue is how long after its deadline a current read may return a key, in milliseconds.
	maxOverdue = 5_000

	// currentFor is the age up to which a timestamp counts as the present, in milliseconds. TiKV's
	// clients cannot say that they read the past. It outlasts their retries of one read.
	currentFor = 60_000
)

// Overdue means that a request has met a key whose deletion is late. The request had no effect, and
// may be repeated.
type Overdue struct{}

func (*Overdue) Error() string {
	return fmt.Sprintf("a key is more than %v past its deadline, and the cluster has not deleted it yet: "+
		"run flotilla status, or read at a given time", maxOverdue*time.Millisecond)
}

// isOverdue reports whether a deadline has passed by more than maxOverdue, both now and at a
// timestamp. Most keys need no look at the clock.
func (kv *KV) isOverdue(deadline, at uint64) bool {
	return deadline != 0 && deadline+maxOverdue < base.Physical(at) && kv.deadlines != nil && deadline+maxOverdue < kv.deadlines.Now()
}

// awaitDeletion asks for the deletion of an encoded key, and returns Overdue.
func (kv *KV) awaitDeletion(stored []byte, deadline uint64) error {
	kv.deadlines.Overdue(stored, deadline)
	return &Overdue{}
}

// checkOverdue returns Overdue or WriteConflict if a read must not return an encoded key with this
// deadline.
func (v *View) checkOverdue(r *Read, stored []byte, deadline uint64) error {
	if !r.Current || !v.kv.isOverdue(deadline, r.At) {
		return nil
	}
	user := storedKey(stored).User
	if v.kv.deadlines.Kept(user) {
		return nil
	}

	reader := mvcc.NewReader(v.view, stored, stored) // moving the view's reader would invalidate the caller's value
	defer func() { _ = reader.Close() }()
	switch newest, _, err := reader.Version(stored, percolator.Newest); {
	case err != nil:
		return err
	case newest.Commit <= r.At:
		return v.kv.awaitDeletion(stored, deadline)
	case base.Physical(r.At)+currentFor >= v.kv.deadlines.Now():
		return r.outdated(user, newest.Start, newest.Commit)
	}
	return nil
}

// isWait reports whether an error is Overdue. A read of many keys goes on after that error, so that
// one attempt asks for the deletion of all its keys.
func isWait(err error) bool {
	_, is := err.(*Overdue)
	return is
}

// checkOverdue returns Overdue if the newest version of a latched key is overdue. The caller has
// found no lock of another transaction. A lock of its own would block the deletion, so the caller then
// does not wait.
func (d *draft) checkOverdue(kv *KV, k percolator.Key) error {
	if _, locked, err := d.reader.Lock(k.Stored); err != nil || locked {
		return err
	}
	newest, _, err := d.reader.Version(k.Stored, percolator.Newest)
	if err != nil || !kv.isOverdue(newest.Deadline, percolator.Newest) || kv.deadlines.Kept(k.User) {
		return err
	}
	return kv.awaitDeletion(k.Stored, newest.Deadline)
}

// checkExisting returns Overdue if an overdue key has failed a prewrite with AlreadyExists.
func (c *prewrite) checkExisting(d *draft, failure error) (err error) {
	all, _ := failure.(percolator.KeyErrors)
	for _, e := range all {
		if exists, ok := errors.AsType[*percolator.AlreadyExists](e); ok {
			err = cmp.Or(err, d.checkOverdue(c.kv, percolator.KeyOf(exists.Key)))
		}
	}
	return err
}

// checkOverdue returns Overdue if a lock request has found an overdue key. Otherwise it returns
// failure, the request's own error for that key, which may be nil.
func (l *locking) checkOverdue(d *draft, k percolator.Key, found *percolator.LockResult, failure error) error {
	if !l.request.Current || !l.kv.isOverdue(found.Deadline, percolator.Newest) {
		return failure
	}
	return cmp.Or(d.checkOverdue(l.kv, k), failure)
}
