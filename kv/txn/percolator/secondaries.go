package percolator

import "github.com/flotillakv/flotilla/kv/mvcc"

// Secondaries is the state of an async commit on some of its keys. With neither locks nor a
// commit time, the transaction is rolled back.
type Secondaries struct {
	Locks  []Locked // of all keys, or of none
	Commit uint64
}

// CheckSecondaries returns the state of a transaction on keys. If the transaction has not
// prewritten one of them, CheckSecondaries rolls it back there, so that it can never commit.
func CheckSecondaries(r *mvcc.Reader, w *mvcc.Writes, keys []Key, start uint64) (Secondaries, error) {
	var locks []Locked
	var missing *Key
	for i, k := range keys {
		lock, locked, err := r.Lock(k.Stored)
		if err != nil {
			return Secondaries{}, err
		}
		if locked && lock.Start == start && lock.Kind != mvcc.Pessimistic {
			lock.Value = nil
			locks = append(locks, Locked{Key: k.User, Lock: lock})
			continue
		}
		end, err := r.End(k.Stored, start)
		if err != nil || end.Commit != 0 {
			return Secondaries{Commit: end.Commit}, err
		}
		if missing == nil {
			missing = &keys[i]
		}
	}
	if missing != nil {
		if err := r.VerifyMissing(missing.Stored, start); err != nil {
			return Secondaries{}, err
		}
		return Secondaries{}, unlessTooOld(Rollback(r, w, *missing, start))
	}
	return Secondaries{Locks: locks}, nil
}
