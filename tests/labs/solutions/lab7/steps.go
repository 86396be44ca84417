package lab7

import suite "github.com/flotillakv/flotilla/tests/labs/suites/lab7"

// Steps implements suite.Steps. It needs no fields: all state is in the keys.
//
//lab:given
type Steps struct{}

// New returns the steps.
//
//lab:given
func New() suite.Steps { return &Steps{} }

// Rollback ends the transaction start on the key permanently, unless it has committed there;
// suite.Steps has the rules.
//
//lab:gap 7.1
func (s *Steps) Rollback(k *suite.Key, start uint64) error {
	if commitTime(k, start) != 0 {
		return suite.ErrCommitted
	}
	rollBack(k, start)
	return nil
}

// Status returns the status of the transaction start, and rolls it back if its lock has expired, or if
// it is missing and rollBackIfMissing is set. suite.LogicalBits says when a lock has expired.
//
//lab:gap 7.2
func (s *Steps) Status(primary *suite.Key, start, now uint64, rollBackIfMissing bool) suite.Status {
	if commit := commitTime(primary, start); commit != 0 {
		return suite.Status{State: suite.Committed, Commit: commit}
	}
	if primary.RolledBack(start) {
		return suite.Status{State: suite.RolledBack}
	}
	lock, locked := primary.Lock()
	held := locked && lock.Start == start
	if held && !expired(lock, now) {
		return suite.Status{State: suite.Alive}
	}
	if !held && !rollBackIfMissing {
		return suite.Status{State: suite.Missing}
	}
	rollBack(primary, start)
	return suite.Status{State: suite.RolledBack}
}

// Resolve turns the lock of the transaction start into a version at commit, or rolls it back if
// commit is 0. It does nothing if that lock is gone.
//
//lab:gap 7.3
func (s *Steps) Resolve(k *suite.Key, start, commit uint64) {
	lock, locked := k.Lock()
	if !locked || lock.Start != start {
		return
	}
	if commit == 0 {
		rollBack(k, start)
		return
	}
	k.PutVersion(suite.Version{Start: start, Commit: commit, Delete: lock.Delete, Value: lock.Value})
	k.DeleteLock()
}

// Meet runs in a client whose read of key has met a lock, and reports whether the lock is gone. The
// lock goes only with the final outcome of its primary key. Meet never waits for that outcome;
// suite.Steps has the rules.
//
//lab:gap 7.4
func (s *Steps) Meet(stores suite.Stores, key string, lock suite.Lock, now uint64) (gone bool, err error) {
	status, err := stores.Status(lock.Primary, lock.Start, now, expired(lock, now))
	if err != nil {
		return false, err
	}
	if status.State == suite.Alive || status.State == suite.Missing {
		return false, nil
	}
	err = stores.Resolve(key, lock.Start, status.Commit)
	return err == nil, err
}

// rollBack removes the transaction's lock, if it has one, and leaves its mark.
func rollBack(k *suite.Key, start uint64) {
	if lock, locked := k.Lock(); locked && lock.Start == start {
		k.DeleteLock()
	}
	k.PutRollback(start)
}

// commitTime returns the time at which a transaction has committed the key, or 0.
func commitTime(k *suite.Key, start uint64) uint64 {
	for _, v := range k.Versions() {
		if v.Start == start {
			return v.Commit
		}
	}
	return 0
}

// expired reports whether a lock's time to live has passed.
func expired(lock suite.Lock, now uint64) bool {
	return now>>suite.LogicalBits > lock.Start>>suite.LogicalBits+lock.TTL
}
