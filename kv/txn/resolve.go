package txn

import (
	"bytes"
	"cmp"
	"context"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Resolution is a transaction's outcome: committed at Commit, or rolled back if that is 0.
type Resolution struct{ Start, Commit uint64 }

// resolveKeys is how many locks are ended by one write.
const resolveKeys = 256

// ResolveLocks commits or rolls back the locks of finished transactions, on the given keys
// or, without keys, in the whole region. It fails with CommitExpired, and commits no key of
// that transaction, if a commit time is below the minimum of a primary lock among them.
func (kv *KV) ResolveLocks(ctx context.Context, ref region.Ref, ended []Resolution, users [][]byte) error {
	return kv.resolveLocks(ctx, ref, ended, users, kv.steps.Resolve)
}

// ResolveDecided is ResolveLocks for a caller that has found a secondary key committed. A primary
// lock then accepts any commit time, because nothing else could end it.
func (kv *KV) ResolveDecided(ctx context.Context, ref region.Ref, ended []Resolution, users [][]byte) error {
	return kv.resolveLocks(ctx, ref, ended, users, percolator.ResolveDecided)
}

// resolveStep is the type of Steps.Resolve.
type resolveStep = func(r *mvcc.Reader, w *mvcc.Writes, k percolator.Key, start, commit uint64) error

func (kv *KV) resolveLocks(ctx context.Context, ref region.Ref, ended []Resolution, users [][]byte, step resolveStep) error {
	if len(ended) > kv.limits.BatchKeys {
		return request.Invalidf("batch of %d transactions is larger than %d", len(ended), kv.limits.BatchKeys)
	}
	for _, e := range ended {
		if err := checkStart(e.Start); err != nil {
			return err
		}
		if e.Commit != 0 {
			if err := checkCommit(e.Start, e.Commit); err != nil {
				return err
			}
		}
		if err := kv.times.check(ctx, max(e.Start, e.Commit)); err != nil {
			return err
		}
	}
	if len(users) > 0 {
		if len(ended) != 1 {
			return request.Invalidf("keys of %d transactions cannot be resolved at once", len(ended))
		}
		users, err := kv.sortedKeys(users)
		if err != nil {
			return err
		}
		return kv.resolve(ctx, ref, ended[0], users, step)
	}
	if len(ended) == 0 {
		return kv.refusal(ctx, ref)
	}
	for _, e := range ended {
		if err := kv.resolveRegion(ctx, ref, e, step); err != nil {
			return err
		}
	}
	return nil
}

// resolveRegion resolves all locks of a transaction in the region, in batches, until it
// finds no more.
func (kv *KV) resolveRegion(ctx context.Context, ref region.Ref, e Resolution, step resolveStep) error {
	for from := []byte(nil); ; {
		keys, primary, err := kv.locksOf(ctx, ref, e.Start, from)
		if err != nil || len(keys) == 0 {
			return err
		}
		if from == nil && len(keys) == resolveKeys && bytes.Compare(primary, keys[len(keys)-1].User) > 0 {
			if err := kv.resolvePrimary(ctx, ref, e, primary, step); err != nil {
				return err
			}
		}
		if err := kv.resolve(ctx, ref, e, usersOf(keys), step); err != nil {
			return err
		}
		from = mvcc.After(keys[len(keys)-1].Stored)
	}
}

// resolvePrimary resolves the primary lock if the region has it. That lock may reject the commit
// time, so it must not come in a later batch than other locks.
func (kv *KV) resolvePrimary(ctx context.Context, ref region.Ref, e Resolution, primary []byte, step resolveStep) error {
	keys, _, err := kv.locksOf(ctx, ref, e.Start, mvcc.EncodeKey(primary))
	if err != nil || len(keys) == 0 || !bytes.Equal(keys[0].User, primary) {
		return err
	}
	return kv.resolve(ctx, ref, e, [][]byte{primary}, step)
}

// VisitLockedKeys calls visit with the keys that a transaction has locked in the region, in batches.
// It holds no view and no latch during a call, so visit may end the locks.
func (kv *KV) VisitLockedKeys(ctx context.Context, ref region.Ref, start uint64, visit func(users [][]byte) error) error {
	if err := checkStart(start); err != nil {
		return err
	}

	for from := []byte(nil); ; {
		keys, _, err := kv.locksOf(ctx, ref, start, from)
		if err != nil || len(keys) == 0 {
			return err
		}
		if err := visit(usersOf(keys)); err != nil {
			return err
		}
		from = mvcc.After(keys[len(keys)-1].Stored)
	}
}

func usersOf(keys []percolator.Key) [][]byte {
	users := make([][]byte, len(keys))
	for i, k := range keys {
		users[i] = k.User
	}
	return users
}

// locksOf returns up to resolveKeys keys, starting at from, that a transaction has locked, and
// the primary key that the locks of its prewrites name.
func (kv *KV) locksOf(ctx context.Context, ref region.Ref, start uint64, from []byte) (keys []percolator.Key, primary []byte, err error) {
	v, err := kv.view(ctx, ref)
	if err != nil {
		return nil, nil, err
	}
	defer v.Close()
	from, to, empty := request.Clip(v.view.Region(), from, nil)
	if empty {
		return nil, nil, nil
	}
	err = v.eachLock(ctx, start, from, to, func(stored []byte, l mvcc.Lock) (more bool) {
		if user, ok := mvcc.DecodeKey(stored); ok {
			keys = append(keys, percolator.Key{User: user, Stored: stored})
		}
		if l.Kind != mvcc.Pessimistic {
			primary = l.Primary
		}
		return len(keys) < resolveKeys
	})
	return keys, bytes.Clone(primary), err
}

// view is View for requests that read no versions.
func (kv *KV) view(ctx context.Context, ref region.Ref) (*View, error) {
	return kv.View(ctx, ref, percolator.Newest, nil)
}

// resolve resolves locks of one transaction. A lock that is already resolved is not an error.
//
// A slow resolver takes a committed transaction for rolled back once collection has deleted the
// version that it asks for. No lock is left by then, so a rollback that meets a commit fails only
// if it would also write.
func (kv *KV) resolve(ctx context.Context, ref region.Ref, e Resolution, users [][]byte, step resolveStep) error {
	var committed error
	return kv.end(ctx, ref, &ending{
		start: e.Start, users: users,
		step: func(r *mvcc.Reader, w *mvcc.Writes, k percolator.Key) error {
			err := step(r, w, k, e.Start, e.Commit)
			if _, late := err.(*percolator.Committed); late {
				committed = cmp.Or(committed, err)
				return nil
			}
			return err
		},
		verdict: func(writes bool) error {
			if writes {
				return committed
			}
			return nil
		},
	})
}

// ScanLocks returns up to limit locks (0: all) that begin at or before upTo, in the order of
// their keys. Empty bounds are those of the region.
func (kv *KV) ScanLocks(ctx context.Context, ref region.Ref, upTo uint64, start, end []byte, limit uint32) ([]percolator.Locked, error) {
	v, err := kv.viewOfRange(ctx, ref, upTo, start, end)
	if err != nil {
		return nil, err
	}
	defer v.Close()
	if len(start) > 0 {
		if err := request.CheckBegin(v.view.Region(), encodeBound(start), false); err != nil {
			return nil, err
		}
	}
	from, to, empty := v.clip(start, end)
	if empty {
		return nil, nil
	}
	size := request.NewAnswer(kv.limits.AnswerBytes, kv.room)
	defer size.Done()
	var locks []percolator.Locked
	var full error
	err = v.eachLock(ctx, 0, from, to, func(stored []byte, l mvcc.Lock) (more bool) {
		user, ok := mvcc.DecodeKey(stored)
		if !ok || l.Start > upTo {
			return true
		}
		if full = size.Add(user, l.Primary); full != nil {
			return false
		}
		l.Value, l.Secondaries = nil, nil // a page must stay small; CheckStatus returns the secondaries
		locks = append(locks, percolator.Locked{Key: user, Lock: l})
		return limit == 0 || uint32(len(locks)) < limit
	})
	if err == nil {
		err = full
	}
	return locks, err
}

// addPair counts a row of an answer.
func addPair(size *request.Answer, p *Pair) error {
	if p.Locked != nil {
		size.Grow(len(p.Key) + len(p.Locked.Lock.Primary))
		for _, other := range p.Locked.Lock.Secondaries {
			size.Grow(len(other))
		}
	}
	return size.Add(p.Key, p.Value)
}
