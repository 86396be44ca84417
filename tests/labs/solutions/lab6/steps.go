package lab6

import suite "github.com/flotillakv/flotilla/tests/labs/suites/lab6"

// Steps implements suite.Steps. It needs no fields: all state is in the keys.
//
//lab:given
type Steps struct{}

// New returns the steps.
//
//lab:given
func New() suite.Steps { return &Steps{} }

// Prewrite locks the key for the transaction lock.Start, unless another transaction holds it or,
// from step 6.2 on, has committed it since that start. From step 6.4 on, the request may be late or
// repeated. suite.Steps has the rules.
//
//lab:gap 6.1
func (s *Steps) Prewrite(k *suite.Key, lock suite.Lock) error {
	held, locked := k.Lock()
	if locked && held.Start == lock.Start {
		return nil
	}
	if committed(k, lock.Start) {
		return nil
	}
	if k.RolledBack(lock.Start) {
		return suite.ErrRolledBack
	}
	if locked {
		return suite.ErrLocked
	}
	if versions := k.Versions(); len(versions) > 0 && versions[0].Commit > lock.Start {
		return suite.ErrConflict
	}
	k.PutLock(lock)
	return nil
}

// Commit replaces the lock of the transaction start by a version. From step 6.4 on, the transaction
// may have ended on the key already. suite.Steps has the rules.
//
//lab:gap 6.3
func (s *Steps) Commit(k *suite.Key, start, commit uint64) error {
	if lock, locked := k.Lock(); locked && lock.Start == start {
		k.PutVersion(suite.Version{Start: start, Commit: commit, Delete: lock.Delete, Value: lock.Value})
		k.DeleteLock()
		return nil
	}
	if committed(k, start) {
		return nil
	}
	if k.RolledBack(start) {
		return suite.ErrRolledBack
	}
	return suite.ErrNoLock
}

// committed reports whether a transaction has a version on the key.
func committed(k *suite.Key, start uint64) bool {
	for _, v := range k.Versions() {
		if v.Start == start {
			return true
		}
	}
	return false
}
