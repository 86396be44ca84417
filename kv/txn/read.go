package txn

import (
	"bytes"
	"context"
	"slices"

	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Read selects the versions and locks that a read sees.
type Read struct {
	At            uint64   // commit times up to this one
	Resolved      []uint64 // transactions whose locks the read ignores
	Committed     []uint64 // transactions whose locks the client knows to be committed before At
	ReadCommitted bool     // locks are ignored
	NewestOnly    bool     // a lock or a later version is a WriteConflict; see newest_only.go
	AnySize       bool     // the client accepts a message of any size; see Options.AnswerBytes
	NoValues      bool     // a get need not return the value of a version
	Current       bool     // the read is about the present, and returns no overdue key; see overdue.go
}

// Pair is a row of an answer.
type Pair struct {
	Key, Value []byte
	Commit     uint64             // 0: not known, because the value is that of a lock
	Locked     *percolator.Locked // then there is no value
	Deadline   uint64             // in Unix milliseconds; 0 if the value does not expire
}

// lockEffect is the effect of a lock on a read.
type lockEffect uint8

const (
	ignored lockEffect = iota
	through            // the lock is committed: its value is the answer
	blocked
	outdates // the read has NewestOnly, and fails
)

// meets returns the effect of a lock on a user key.
func (r *Read) meets(key []byte, l *mvcc.Lock) lockEffect {
	switch {
	case r.NewestOnly && r.mayOutdate(l):
		return outdates
	case r.ReadCommitted, l.Start > r.At, l.Kind == mvcc.LockOnly, l.MinCommit > r.At, slices.Contains(r.Resolved, l.Start):
		return ignored
	case l.Kind == mvcc.Pessimistic: // its prewrite, and so its commit, is later than this read
		return ignored
	case slices.Contains(r.Committed, l.Start):
		return through
	case r.At == percolator.Newest && !l.Async && bytes.Equal(l.Primary, key):
		// The transaction has not committed at its primary key, so this key's old value is
		// still the newest. Clients read only single keys at Newest, because several would
		// not form a consistent snapshot.
		return ignored
	}
	return blocked
}

// View answers several reads of one region from one state. It belongs to one goroutine
// and must be closed.
type View struct {
	kv     *KV
	view   backend.Snapshot
	locks  memlock.View
	reader *mvcc.Reader
}

// View returns a view for reads of some user keys at timestamps up to at.
// A view at Newest is only for reads at Newest.
//
// Safety depends on the order. First it records the timestamp, so that commit timestamps
// that the store calculates from now on are later. It waits for the writes of these keys
// whose timestamps were calculated before. Then, once the region has applied all
// acknowledged writes, it reads the in-memory locks. It takes the engine's view last.
// replica_read.go has the steps for a ref that lets any replica serve the reads.
func (kv *KV) View(ctx context.Context, ref region.Ref, at uint64, keys [][]byte) (*View, error) {
	if v, err := kv.replicaView(ctx, ref, at, span{keys: keys}); v != nil || err != nil {
		return v, err
	}
	if err := kv.noteRead(ctx, ref, at); err != nil {
		return nil, err
	}
	return kv.viewAfter(ctx, ref, kv.flights.ofKeys(keys, at))
}

// viewOfRange is View for the user keys in [lower, upper); an empty upper is the end.
func (kv *KV) viewOfRange(ctx context.Context, ref region.Ref, at uint64, lower, upper []byte) (*View, error) {
	if v, err := kv.replicaView(ctx, ref, at, span{lower: lower, upper: upper}); v != nil || err != nil {
		return v, err
	}
	if err := kv.noteRead(ctx, ref, at); err != nil {
		return nil, err
	}
	return kv.viewAfter(ctx, ref, kv.flights.ofRange(ref.Region, lower, upper, at))
}

// viewAfter takes the leader's view when the flights have ended.
func (kv *KV) viewAfter(ctx context.Context, ref region.Ref, flights []*flight) (*View, error) {
	if ref = onLeader(ref); len(flights) > 0 {
		// On a store that has lost leadership, a flight may last for a long time.
		if err := kv.refusal(ctx, ref); err != nil {
			return nil, err
		}
		for _, f := range flights {
			if err := f.wait(ctx); err != nil {
				return nil, err
			}
		}
	}
	return kv.viewAt(ctx, ref, 0)
}

// reaches returns TooOld if garbage collection may have deleted versions that a read needs, or if the
// read is from before the cluster's promotion.
func (v *View) reaches(at uint64) error {
	if err := request.CheckPromotion(v.kv.catalog(), at); err != nil {
		return err
	}
	if floor := v.view.Floor(); at < floor {
		return &percolator.TooOld{Asked: at, Floor: floor}
	}
	return nil
}

// Close releases the view.
func (v *View) Close() {
	if v.reader != nil {
		_ = v.reader.Close() // the reads have reported their errors
	}
	v.view.Close()
}

// over returns a reader for all keys of the region.
func (v *View) over() *mvcc.Reader {
	if v.reader == nil {
		r := v.view.Region()
		v.reader = mvcc.NewReaderOf(v.view, r.StartKey, r.EndKey)
	}
	return v.reader
}

// Get returns the value of key; found is false when it is absent. It fails with Locked,
// Overdue, WriteConflict or a store error.
func (v *View) Get(r Read, key []byte) (p Pair, found bool, err error) {
	if err := v.kv.limits.CheckKey(key); err != nil {
		return p, false, err
	}
	k := percolator.KeyOf(key)
	if err := inRegion(v.view, k); err != nil {
		return p, false, err
	}
	p, found, err = v.get(&r, k)
	if err == nil {
		err = request.CheckRoom(v.kv.room, p.Value)
	}
	return p, found, err
}

func (v *View) get(r *Read, k percolator.Key) (p Pair, found bool, err error) {
	if err := v.reaches(r.At); err != nil {
		return p, false, err
	}
	reader := v.over()
	if lock, locked, err := v.lock(r, k); err != nil {
		return p, false, err
	} else if locked {
		switch r.meets(k.User, &lock) {
		case blocked:
			return p, false, &percolator.Locked{Key: k.User, Lock: lock}
		case outdates:
			return p, false, r.outdated(k.User, lock.Start, 0)
		case through:
			if lock.Kind == mvcc.Delete {
				return p, false, nil
			}
			if err := v.checkOverdue(r, k.Stored, lock.Deadline); err != nil {
				return p, false, err
			}
			value, err := reader.LockedValue(k.Stored, lock)
			return Pair{Key: k.User, Value: value, Deadline: lock.Deadline}, err == nil, err
		case ignored:
		}
	}
	version, found, err := reader.Version(k.Stored, r.horizon())
	if found && r.NewestOnly && version.Commit > r.At {
		return p, false, r.outdated(k.User, version.Start, version.Commit)
	}
	if err != nil || !found || version.Kind != mvcc.Put {
		return p, false, err
	}
	if err := v.checkOverdue(r, k.Stored, version.Deadline); err != nil {
		return p, false, err
	}
	if r.NoValues {
		return Pair{Key: k.User, Commit: version.Commit, Deadline: version.Deadline}, true, nil
	}

	v.kv.reportIfOverdue(k.Stored, version.Deadline)
	value, err := reader.Value(k.Stored, version)
	return Pair{Key: k.User, Value: value, Commit: version.Commit, Deadline: version.Deadline}, err == nil, err
}

// lock returns a key's lock if it may block the read. The in-memory table shows whether to look,
// and the engine's view decides, because a commit may have happened between the two. A read at
// Newest always asks the engine, because a lock written between the two also matters to it.
func (v *View) lock(r *Read, k percolator.Key) (l mvcc.Lock, found bool, err error) {
	if r.ReadCommitted {
		return l, false, nil
	}
	if r.At != percolator.Newest {
		if v.locks.Unlocked(k.Stored) {
			return l, false, nil
		}
		if held, _ := v.locks.Get(k.Stored); held.Start > r.horizon() || held.Kind == mvcc.Pessimistic {
			return l, false, nil
		}
	}
	return v.over().Lock(k.Stored)
}

// Get returns the value of key from a view of its own.
func (kv *KV) Get(ctx context.Context, ref region.Ref, r Read, key []byte) (p Pair, found bool, err error) {
	v, err := kv.View(ctx, ref, r.At, [][]byte{key})
	if err != nil {
		return p, false, err
	}
	defer v.Close()
	return v.Get(r, key)
}

// answer returns the size counter for the rows of a read. The caller must call Done.
func (kv *KV) answer(r *Read) request.Answer {
	if r.AnySize {
		return request.NewAnswer(kv.largestAnswer, kv.room)
	}
	return request.NewAnswer(kv.limits.AnswerBytes, kv.room)
}

// BatchGet returns the rows that exist or are locked, in the order of keys.
func (kv *KV) BatchGet(ctx context.Context, ref region.Ref, r Read, keys [][]byte) ([]Pair, error) {
	if err := kv.limits.CheckKeys(keys); err != nil {
		return nil, err
	}
	v, err := kv.View(ctx, ref, r.At, keys)
	if err != nil {
		return nil, err
	}
	defer v.Close()

	pairs := make([]Pair, 0, min(len(keys), kv.limits.BatchKeys))
	size := kv.answer(&r)
	defer size.Done()
	var overdue error
	for _, user := range keys {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		k := percolator.KeyOf(user)
		if err := inRegion(v.view, k); err != nil {
			return nil, err
		}
		p, found, err := v.get(&r, k)
		if locked, ok := err.(*percolator.Locked); ok {
			p, found, err = Pair{Key: user, Locked: locked}, true, nil
		}
		if isWait(err) {
			overdue = err
		} else if err != nil {
			return nil, err
		}
		if !found {
			continue
		}
		if err := addPair(&size, &p); err != nil {
			return nil, err
		}
		pairs = append(pairs, p)
	}
	if overdue != nil {
		return nil, overdue
	}
	return pairs, nil
}
