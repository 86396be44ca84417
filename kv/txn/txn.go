package txn

import (
	"bytes"
	"context"
	"slices"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/latch"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Options configures a KV.
type Options struct {
	Env    env.Env // nil: the real one
	Limits request.Limits
	Room   request.Room // memory for large responses; nil means unlimited
	// AnswerBytes limits the size of a response. The default and maximum is 192 MiB.
	AnswerBytes int
	Locks       *memlock.Table // follows the lock family of the backend's engine

	// Now returns a new timestamp of the scheduler; nil: times of requests are not checked.
	Now func(context.Context) (uint64, error)
}

// KV serves transactional requests. Its methods may be called from any goroutine. Keys in
// requests and answers are user keys, never encoded.
type KV struct {
	backend backend.Backend
	env     env.Env
	limits  request.Limits
	room    request.Room
	latches *latch.Latches
	locks   *memlock.Table
	times   times
}

// answerBytes is the largest answer. Clients ask for 5,120 keys at once, whatever their
// values are, and cannot be told to ask for fewer. Room bounds the sum of all answers.
const answerBytes = 192 << 20

// New returns a KV over a backend.
func New(b backend.Backend, o Options) *KV {
	if o.Env == nil {
		o.Env = env.Real()
	}
	if o.Limits == (request.Limits{}) {
		o.Limits = request.DefaultLimits()
		o.Limits.AnswerBytes = answerBytes
		if o.AnswerBytes > 0 {
			o.Limits.AnswerBytes = min(answerBytes, o.AnswerBytes)
		}
	}
	return &KV{
		backend: b, env: o.Env, limits: o.Limits, room: o.Room, locks: o.Locks,
		latches: latch.New(o.Env), times: times{now: o.Now, env: o.Env},
	}
}

// rowsOfKey is how many operations one key can take in a write: a LockOnly commit has its
// own row, the front row and the removed lock.
const rowsOfKey = 3

// keysOf checks and encodes the keys of a write, and returns them in order.
func (kv *KV) keysOf(users [][]byte) ([]percolator.Key, error) {
	if most := kv.limits.WriteKeys / rowsOfKey; len(users) > most {
		return nil, request.Invalidf("write of %d keys is larger than %d", len(users), most)
	}
	keys := make([]percolator.Key, len(users))
	for i, user := range users {
		if err := kv.limits.CheckKey(user); err != nil {
			return nil, err
		}
		keys[i] = percolator.KeyOf(user)
	}
	slices.SortFunc(keys, byStored)
	return slices.CompactFunc(keys, func(a, b percolator.Key) bool { return bytes.Equal(a.Stored, b.Stored) }), nil
}

func byStored(a, b percolator.Key) int { return bytes.Compare(a.Stored, b.Stored) }

// checkStart refuses a start time that no transaction can have.
func checkStart(start uint64) error {
	if start == 0 || start == Newest {
		return request.Invalidf("%d is not the start time of a transaction", start)
	}
	return nil
}

// step decides how some keys change. It reads from r and adds rows to w. After an error
// nothing is written.
type step func(r *mvcc.Reader, w *mvcc.Writes) error

// change latches the keys, reads, decides, and writes in the term of the read. It holds
// the latches until the write's outcome is known. Without keys it only checks the region.
// REQUIRES: keys is sorted.
func (kv *KV) change(ctx context.Context, ref region.Ref, keys []percolator.Key, decide step) error {
	if len(keys) == 0 {
		return kv.refusal(ctx, ref)
	}
	latched := make([][]byte, len(keys))
	for i := range keys {
		latched[i] = keys[i].Stored
	}
	guard, free := kv.latches.TryAcquire(latched...)
	if !free {
		// On a store that has lost leadership, a write may hold the latches for a long
		// time, until its outcome is known.
		err := kv.refusal(ctx, ref)
		if err != nil {
			return err
		}
		if guard, err = kv.latches.Acquire(ctx, latched...); err != nil {
			return err
		}
	}
	change, err := kv.decide(ctx, ref, keys, decide)
	if err != nil || change.Batch.Len() == 0 {
		guard.Release()
		return err
	}
	return request.Write(ctx, kv.backend, kv.env, ref, change, guard)
}

// refusal returns the backend's error if it cannot serve the region.
func (kv *KV) refusal(ctx context.Context, ref region.Ref) error {
	view, err := kv.backend.Snapshot(ctx, ref, backend.Read{})
	if err == nil {
		view.Close()
	}
	return err
}

func (kv *KV) decide(ctx context.Context, ref region.Ref, keys []percolator.Key, decide step) (*backend.Write, error) {
	var locks memlock.View
	view, err := kv.backend.Snapshot(ctx, ref, backend.Read{Fresh: func() { locks = kv.locks.View() }})
	if err != nil {
		return nil, err
	}
	defer view.Close()
	for _, k := range keys {
		if err := inRegion(view, k); err != nil {
			return nil, err
		}
	}
	r := mvcc.NewReader(view, keys[0].Stored, keys[len(keys)-1].Stored)
	defer func() { _ = r.Close() }() // the reads have reported their errors
	r.Unlocked = unlocked(locks)
	var w mvcc.Writes
	if err := decide(r, &w); err != nil {
		return nil, err
	}
	return &backend.Write{Batch: w.Batch, Term: view.Term(), Needed: !w.Locks}, nil
}

// unlocked returns a test for keys that certainly have no lock. No other request changes
// the lock of a latched key, so the in-memory locks agree with the later engine view.
func unlocked(locks memlock.View) func(key []byte) bool {
	return func(key []byte) bool {
		_, held := locks.Get(key)
		return !held && locks.Complete(key, mvcc.After(key))
	}
}

func inRegion(view backend.Snapshot, k percolator.Key) error {
	if r := view.Region(); !region.Contains(r, k.Stored) {
		return &region.KeyNotInRegion{Key: k.User, Region: r}
	}
	return nil
}
