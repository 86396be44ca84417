package txn_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// This file has the model's rules for pessimistic locks and for reads of the newest versions, and
// the commands of the state machine that use them.

// pessimistic returns the pessimistic lock that a transaction has on a key.
func (h *history) pessimistic(start uint64) *mvcc.Lock {
	if l := h.locked(start); l != nil && l.Kind == mvcc.Pessimistic {
		return l
	}
	return nil
}

// prewritten returns the lock that a transaction's prewrite has left on a key.
func (h *history) prewritten(start uint64) *mvcc.Lock {
	if h.pessimistic(start) != nil {
		return nil
	}
	return h.locked(start)
}

// lastCommit includes the transactions that only locked the key.
func (h *history) lastCommit() (last uint64) {
	for _, commit := range h.ends {
		last = max(last, commit)
	}
	return last
}

func (m *model) pessimisticLock(p percolator.PessimisticLock) (results []percolator.LockResult, err error) {
	m.raise(max(p.Start, p.ForUpdate))
	byKey := func(a, b percolator.LockKey) int { return bytes.Compare(a.Key, b.Key) }
	for _, k := range slices.SortedFunc(slices.Values(p.Keys), byKey) {
		if err := m.mayLockEarly(&p, k); err != nil {
			return nil, err
		}
	}
	for _, k := range p.Keys {
		h := m.at(k.Key)
		value := h.version(percolator.Newest).Value
		if h.lock == nil && (value != nil || !p.OnlyIfExists) {
			h.lock = &mvcc.Lock{Kind: mvcc.Pessimistic, Start: p.Start, Primary: p.Primary, ForUpdate: max(p.ForUpdate, h.lastCommit())}
		}
		result := percolator.LockResult{Exists: value != nil}
		if result.Exists {
			result.Commit = h.version(percolator.Newest).Commit
		}
		if l := h.lock; l != nil {
			if p.ForUpdate > l.ForUpdate {
				l.ForUpdate, l.Primary = p.ForUpdate, p.Primary
			}
			l.TTL, l.MinCommit = max(l.TTL, p.TTL), max(l.MinCommit, p.MinCommit)
			if p.Force && l.ForUpdate != p.ForUpdate {
				result.Conflict = l.ForUpdate
			}
		}
		if p.ReturnValues || result.Conflict != 0 {
			result.Value = value
		}
		results = append(results, result)
	}
	return results, nil
}

// mayLockEarly returns what is in the way of a pessimistic lock.
func (m *model) mayLockEarly(p *percolator.PessimisticLock, k percolator.LockKey) error {
	h := m.at(k.Key)
	exists := h.version(percolator.Newest).Value != nil
	commit, ended := h.ends[p.Start]
	wouldLock := !(k.NotExists && exists) && !(p.OnlyIfExists && !exists)
	switch {
	case p.Start <= h.floor:
		return &percolator.TooOld{Asked: p.Start, Floor: h.floor}
	case h.prewritten(p.Start) != nil:
		return &percolator.LockRejected{Start: p.Start, Why: percolator.Prewritten}
	case h.pessimistic(p.Start) != nil:
	case h.lock != nil:
		return &percolator.Locked{Key: k.Key, Lock: *h.lock}
	case h.lastCommit() > p.ForUpdate && !(p.Force && wouldLock):
		return &percolator.WriteConflict{Reason: percolator.PessimisticRetry}
	case commit != 0:
		return &percolator.Committed{Start: p.Start, Commit: commit}
	case ended:
		return &percolator.LockRejected{Start: p.Start, Why: percolator.RolledBack}
	}
	if k.NotExists && exists {
		return &percolator.AlreadyExists{Key: k.Key}
	}
	return nil
}

func (m *model) pessimisticRollback(start, forUpdate uint64, keys [][]byte) {
	for _, key := range keys {
		if l := m.at(key).pessimistic(start); l != nil && l.ForUpdate <= forUpdate {
			m.at(key).lock = nil
		}
	}
}

// conflict returns what other transactions, or the loss of a lock, put in the way of a mutation.
// The transaction has neither prewritten nor ended on the key.
func (h *history) conflict(p *percolator.Prewrite, u *percolator.Mutation) error {
	own := h.pessimistic(p.Start)
	switch {
	case own != nil && p.ForUpdate == 0:
		return &percolator.LockRejected{Start: p.Start, Why: percolator.NotOptimistic}
	case p.Start <= h.floor:
		return &percolator.TooOld{Asked: p.Start, Floor: h.floor}
	case own != nil && u.LockedAt != 0 && u.LockedAt != own.ForUpdate:
		return &percolator.LockRejected{Start: p.Start, Why: percolator.Replaced}
	case own != nil && u.Check == percolator.CheckLock:
		return nil
	case u.Check == percolator.CheckLock && (h.lock != nil || h.lastCommit() > p.Start || bytes.Equal(u.Key, p.Primary)):
		return &percolator.LockRejected{Start: p.Start, Why: percolator.Lost}
	case h.lock != nil && own == nil:
		met := &percolator.Locked{Key: u.Key, Lock: *h.lock}
		if p.ForUpdate != 0 && h.lock.Kind == mvcc.Pessimistic {
			met.Lock.TTL = 0
		}
		return met
	case p.ForUpdate == 0:
		if h.lastCommit() > p.Start && !p.Unchecked {
			return &percolator.WriteConflict{}
		}
	case u.Check == percolator.CheckConflict && h.lastCommit() > p.Start:
		return &percolator.WriteConflict{Reason: percolator.LazyCheck}
	case u.Check == percolator.CheckNothing && p.Retry && h.lastCommit() > p.ForUpdate:
		return &percolator.WriteConflict{Reason: percolator.NotLocked}
	}
	return nil
}

// newestOnly returns up to limit rows of a read at the isolation level RCCheckTS.
func (m *model) newestOnly(r txn.Read, keys [][]byte, limit int) (rows []txn.Pair, err error) {
	m.raise(r.At)
	for _, key := range keys {
		if len(rows) == limit {
			break
		}
		h := m.at(key)
		v := h.version(percolator.Newest)
		writes := h.lock != nil && h.lock.Kind != mvcc.LockOnly && h.lock.Kind != mvcc.Pessimistic
		if v.Commit > r.At || writes && !contains(r.Resolved, h.lock) {
			return nil, &percolator.WriteConflict{Reason: percolator.NewerThanRead}
		}
		if v.Key = key; v.Value != nil {
			rows = append(rows, v)
		}
	}
	return rows, nil
}

func showResult(r percolator.LockResult) string {
	return fmt.Sprintf("exists %t, conflict %d, %s", r.Exists, r.Conflict, show(txn.Pair{Value: r.Value}))
}

// forUpdate returns a time for a transaction's lock: mostly a new one, as clients fetch it. It is
// not before the start, so it is above the floor, below which the model forgets more than a store.
func (m *machine) forUpdate(rt *rapid.T, start uint64) uint64 {
	if at := m.anyTime(rt); at != percolator.Newest {
		return max(at, start)
	}
	return start
}

func (m *machine) pessimisticLock(rt *rapid.T) {
	p := percolator.PessimisticLock{
		Start: m.aStart(rt), TTL: rapid.SampledFrom([]uint64{1, 3, 8, 1000}).Draw(rt, "ttl"),
		ReturnValues: rapid.Bool().Draw(rt, "values"), Force: rapid.Bool().Draw(rt, "force"),
	}
	p.ForUpdate = m.forUpdate(rt, p.Start)
	p.MinCommit = rapid.SampledFrom([]uint64{0, p.ForUpdate + 1}).Draw(rt, "min commit")
	p.OnlyIfExists = p.ReturnValues && rapid.IntRange(0, 3).Draw(rt, "only if it exists") == 3
	keys := someKeys.Draw(rt, "keys")
	p.Primary = keys[rapid.IntRange(0, min(1, len(keys)-1)).Draw(rt, "primary")]
	if p.Force {
		keys = keys[:1]
	} else if rapid.Bool().Draw(rt, "a key twice") {
		keys = append(slices.Clone(keys), keys[0])
	}
	absent := rapid.SampledFrom(append(make([][]byte, 10), userKeys...)).Draw(rt, "must not exist")
	m.send(rt, func(rt *rapid.T) {
		defer m.inPieces(rt)()
		m.each(keys, func(ref region.Ref, keys [][]byte) {
			part := p
			for _, key := range keys {
				part.Keys = append(part.Keys, percolator.LockKey{Key: key, NotExists: bytes.Equal(key, absent)})
			}
			got, err := m.kv.PessimisticLock(context.Background(), ref, part)
			want, wantErr := m.model.pessimisticLock(part)
			same(rt, want, wantErr, got, err)
		})
	})
}

func (m *machine) pessimisticRollback(rt *rapid.T) {
	start, forUpdate, keys := m.aStart(rt), m.anyTime(rt), someKeys.Draw(rt, "keys")
	whole := rapid.Bool().Draw(rt, "whole regions")
	if whole {
		keys = userKeys
	}
	m.send(rt, func(rt *rapid.T) {
		defer m.inPieces(rt)()
		m.each(keys, func(ref region.Ref, keys [][]byte) {
			if m.model.pessimisticRollback(start, forUpdate, keys); whole {
				keys = nil
			}
			require.NoError(rt, m.kv.PessimisticRollback(context.Background(), ref, start, forUpdate, keys))
		})
	})
}

// makePessimistic turns a prewrite into one of a pessimistic transaction.
func (m *machine) makePessimistic(rt *rapid.T, p *percolator.Prewrite) {
	p.ForUpdate, p.Retry = m.forUpdate(rt, p.Start), rapid.Bool().Draw(rt, "retry")
	for i := range p.Mutations {
		u := &p.Mutations[i]
		u.Check = rapid.SampledFrom([]percolator.Check{percolator.CheckLock, percolator.CheckNothing, percolator.CheckConflict}).Draw(rt, "check")
		if u.Op == percolator.CheckNotExists && u.Check == percolator.CheckLock {
			u.Op = percolator.LockNotExists
		}
		if l := m.model.at(u.Key).pessimistic(p.Start); l != nil {
			u.LockedAt = rapid.SampledFrom([]uint64{0, l.ForUpdate, l.ForUpdate, p.ForUpdate}).Draw(rt, "locked at")
		}
	}
}

// holder returns the keys of a transaction that has pessimistic locks, or none.
func (m *machine) holder(rt *rapid.T) (start uint64, keys [][]byte) {
	for _, key := range rapid.Permutation(userKeys).Draw(rt, "keys") {
		if l := m.model.at(key).lock; l != nil && l.Kind == mvcc.Pessimistic && (start == 0 || l.Start == start) {
			start, keys = l.Start, append(keys, key)
		}
	}
	return start, keys
}

func (m *machine) readNewest(rt *rapid.T) {
	r := txn.Read{At: m.anyTime(rt), NewestOnly: true}
	if rapid.Bool().Draw(rt, "resolved") {
		r.Resolved = []uint64{m.aStart(rt)}
	}
	m.each(someKeys.Draw(rt, "keys"), func(ref region.Ref, keys [][]byte) {
		if m.model.tooOld(r.At, keys[0]) == nil {
			got, err := m.kv.BatchGet(context.Background(), ref, r, keys)
			want, wantErr := m.model.newestOnly(r, keys, len(keys))
			same(rt, want, wantErr, got, err)
		} else {
			_, _, err := m.kv.Get(context.Background(), ref, r, keys[0])
			require.ErrorAs(rt, err, new(*percolator.TooOld))
		}
	})
	g := rapid.SampledFrom(m.regions).Draw(rt, "region")
	from, to := clip(g.StartKey, g.EndKey, nil, nil)
	s, keys := txn.Scan{Start: from, Limit: rapid.Uint32Range(1, 4).Draw(rt, "limit")}, m.model.within(from, to)
	if rapid.Bool().Draw(rt, "reverse") {
		s.Start, s.Reverse = to, true
		slices.Reverse(keys)
	}
	if m.model.tooOld(r.At, keys[0]) == nil {
		got, err := m.kv.Scan(context.Background(), refOf(g), r, s)
		want, wantErr := m.model.newestOnly(r, keys, int(s.Limit))
		same(rt, want, wantErr, got, err)
	}
}

// checkPessimistic verifies the two invariants on which the prewrite of a locked key relies.
func (m *machine) checkPessimistic(rt *rapid.T, key []byte) {
	h := m.model.at(key)
	if l := h.lock; l != nil && l.Kind == mvcc.Pessimistic {
		require.NotContains(rt, h.ends, l.Start)
		require.LessOrEqual(rt, h.lastCommit(), l.ForUpdate)
	}
}
