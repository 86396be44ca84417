package deletedruns_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/engine/pebbledb"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/internal/deletedruns"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// rig has two transaction layers over one engine, of which one skips runs.
type rig struct {
	t      *testing.T
	table  *deletedruns.Table
	engine engine.Engine // for changes
	now    uint64

	skipping, plain *txn.KV
	backends        [2]struct{ *local.Backend } // serve replaces them
	ref             region.Ref
	reads           *observed // of skipping

	duringChange func() // runs just before a change becomes visible, and just after
}

func forEachEngine(t *testing.T, test func(*testing.T, engine.Engine)) {
	for name, open := range map[string]func(dir string) (engine.Engine, error){
		"memory": func(string) (engine.Engine, error) { return memdb.New(memdb.Options{}), nil },
		"pebble": func(dir string) (engine.Engine, error) { return pebbledb.Open(dir, pebbledb.Options{}) },
		"badger": func(dir string) (engine.Engine, error) { return badgerdb.Open(dir, badgerdb.Options{}) },
	} {
		t.Run(name, func(t *testing.T) {
			e, err := open(t.TempDir())
			require.NoError(t, err)
			test(t, e)
			require.NoError(t, e.Close())
		})
	}
}

func forEachDirection(t *testing.T, test func(r *rig, reverse bool)) {
	for _, reverse := range []bool{false, true} {
		t.Run(fmt.Sprint("reverse=", reverse), func(t *testing.T) { test(newRig(t, memdb.New(memdb.Options{}), 1<<20), reverse) })
	}
}

func newRig(t *testing.T, e engine.Engine, limit int) *rig {
	r := &rig{t: t, table: deletedruns.NewTable(limit), reads: &observed{Engine: e}, duringChange: func() {}}
	locks := memlock.NewTable(1000)
	require.NoError(t, locks.Load(e))

	r.engine = r.table.Follow(engine.Wrap(engine.Follow(e, engine.Lock, locks), engine.Hooks{
		BeforeWrite: func(b *engine.Batch) *engine.Batch {
			r.duringChange()
			return b
		},
		AfterWrite:  func(*engine.Batch) { r.duringChange() },
		BeforeRange: func(engine.CF, []byte, []byte) { r.duringChange() },
		AfterIngest: func(engine.CF, []byte, []byte) { r.duringChange() },
	}))

	r.serve(local.WholeRange(1, 2, 3))
	r.skipping = txn.New(&r.backends[0], txn.Options{Locks: locks, BeginScan: r.table.Begin})
	r.plain = txn.New(&r.backends[1], txn.Options{Locks: locks})
	return r
}

// serve sets the region of the following scans.
func (r *rig) serve(meta *metapb.Region) {
	r.ref = region.Ref{Region: meta.Id, Epoch: region.EpochOf(meta)}
	r.backends[0].Backend, r.backends[1].Backend = local.New(r.reads, meta, 3), local.New(r.reads.Engine, meta, 3)
}

func key(i int) []byte    { return fmt.Appendf(nil, "k%07d", i) }
func stored(i int) []byte { return mvcc.EncodeKey(key(i)) }

func (r *rig) tick() uint64 {
	r.now += base.DurationTS(time.Millisecond)
	return r.now
}

func (r *rig) write(w *mvcc.Writes) {
	_, err := r.engine.Write(&w.Batch)
	require.NoError(r.t, err)
}

// commit puts or deletes the keys in [from, to).
func (r *rig) commit(kind mvcc.Kind, from, to int) {
	var w mvcc.Writes
	at := r.tick()
	for i := from; i < to; i++ {
		w.CommitUnlocked(stored(i), mvcc.Lock{Kind: kind, Start: at - 1}, mvcc.Front{}, at)
	}
	r.write(&w)
}

// churn puts the keys in [from, to) and deletes them.
func (r *rig) churn(from, to int) {
	r.commit(mvcc.Put, from, to)
	r.commit(mvcc.Delete, from, to)
}

// scan returns the first keys at a time, and how often the engine's iterators have moved for them.
func (r *rig) scan(at uint64, limit uint32, reverse bool) (keys [][]byte, moves int) {
	r.reads.moves, r.reads.seeks, r.reads.verifications = 0, 0, 0
	pairs, err := r.skipping.Scan(r.t.Context(), r.ref, txn.Read{At: at}, txn.Scan{Limit: limit, Reverse: reverse})
	require.NoError(r.t, err)
	for _, p := range pairs {
		keys = append(keys, p.Key)
	}
	return keys, r.reads.moves
}

// observed is an engine that counts the moves of its iterators, and can let them fail.
type observed struct {
	engine.Engine
	moves, seeks, verifications int
	failAt                      int    // the move that fails; 0 means none
	damaged                     bool   // engine.Verify fails
	afterView                   func() // runs once, when the next view has been taken

	pauseAt int // the move that waits for resumed; 0 means none
	resumed <-chan struct{}
}

func (o *observed) Snapshot() engine.Snapshot {
	view := observedView{o.Engine.Snapshot(), o}
	if run := o.afterView; run != nil {
		o.afterView = nil
		run()
	}
	return view
}

type observedView struct {
	engine.Snapshot
	of *observed
}

var errUnreadable = &engine.Corrupt{Where: "the test", What: "a block is damaged"}

func (v observedView) Iterator(cf engine.CF, o engine.IterOptions) engine.Iterator {
	if o.Verify {
		v.of.verifications++
		if v.of.damaged {
			return engine.BrokenIterator(errUnreadable)
		}
	}
	return &observedIterator{Iterator: v.Snapshot.Iterator(cf, o), of: v.of}
}

type observedIterator struct {
	engine.Iterator
	of     *observed
	failed bool
}

func (it *observedIterator) move() bool {
	if it.of.moves++; it.of.moves == it.of.pauseAt {
		<-it.of.resumed
	}
	it.failed = it.of.moves == it.of.failAt
	return !it.failed
}

func (it *observedIterator) First() bool { return it.move() && it.Iterator.First() }
func (it *observedIterator) Next() bool  { return it.move() && it.Iterator.Next() }

func (it *observedIterator) Seek(key []byte) bool {
	it.of.seeks++
	return it.move() && it.Iterator.Seek(key)
}

func (it *observedIterator) Err() error {
	if it.failed {
		return errUnreadable
	}
	return it.Iterator.Err()
}
