package datakind

import (
	"context"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/region"
)

var wholeRange = region.Ref{Region: 7, Peer: 8, Store: 1, Epoch: region.Epoch{ConfVer: 1, Version: 1}}

func newGuarded(t *testing.T, s *surroundings, task func(func())) *guarded {
	t.Helper()
	return &guarded{local.New(memdb.New(memdb.Options{}), local.WholeRange(7, 8, 1), 1), newUndecided(t, s), task}
}

func put(cf engine.CF, key string) *backend.Write {
	w := new(backend.Write)
	w.Batch.Put(cf, []byte(key), nil)
	return w
}

func TestRefusedWritesDecideNothing(t *testing.T) {
	s := &surroundings{}
	b := newGuarded(t, s, func(f func()) { f() })
	rawKV, txnKV := raw.New(b, raw.Options{}), txn.New(b, txn.Options{Locks: memlock.NewTable(0)})
	write := func(ref region.Ref, key string) error {
		return rawKV.Write(t.Context(), ref, raw.Write{Entries: []raw.Entry{{Key: []byte(key)}}})
	}
	require.ErrorAs(t, write(wholeRange, ""), new(*request.Invalid))
	require.ErrorAs(t, write(region.Ref{}, "k"), new(*region.NotFound))
	_, err := txnKV.Commit(t.Context(), wholeRange, 1, 2, [][]byte{[]byte("k")})
	require.ErrorAs(t, err, new(*percolator.LockNotFound))
	require.Zero(t, s.questions)
	require.Equal(t, kind.Undecided, s.persisted)

	require.NoError(t, errOf(txnKV.Prewrite(t.Context(), wholeRange, percolator.Prewrite{
		Start: 1, Primary: []byte("k"), TTL: 1, Mutations: []percolator.Mutation{{Key: []byte("k")}},
	})))
	require.Equal(t, kind.Transactional, s.persisted)
	require.ErrorAs(t, write(wholeRange, "k"), new(*request.WrongKind))
}

func TestWritesHaveTheKindOfTheirFamily(t *testing.T) {
	for cf, want := range map[engine.CF]kind.Kind{
		engine.Raw: kind.Raw, engine.Lock: kind.Transactional, engine.Write: kind.Transactional, engine.Default: kind.Transactional,
	} {
		require.Equal(t, want, kindOf(put(cf, "k")))
		require.Equal(t, want, kindOf(&backend.Write{Ranges: []engine.Range{{CF: cf}}}))
		require.Equal(t, want, kindOf(&backend.Write{Unchanged: []engine.Op{{CF: cf}}}))
	}
	require.Equal(t, kind.Transactional, kindOf(&backend.Write{Floor: 1}))
}

// Submit must not block, but the first write needs the scheduler.
func TestSubmitLeavesTheQuestionToATask(t *testing.T) {
	var tasks sync.WaitGroup
	s := &surroundings{}
	b := newGuarded(t, s, tasks.Go)
	answers := make(chan error, 1)
	submit := func(cf engine.CF) { b.Submit(wholeRange, put(cf, "k"), func(err error) { answers <- err }) }

	s.mu.Lock() // the scheduler does not answer
	submit(engine.Lock)
	require.Empty(t, answers)
	s.mu.Unlock()
	require.NoError(t, <-answers)
	tasks.Wait()

	b.task = func(func()) { t.Error("the kind is known") }
	submit(engine.Lock)
	require.NoError(t, <-answers)
	submit(engine.Raw)
	require.ErrorAs(t, <-answers, new(*request.WrongKind))
	require.ErrorAs(t, b.Write(context.Background(), wholeRange, put(engine.Raw, "k")), new(*request.WrongKind))
	require.Equal(t, 1, s.questions)
}

// errOf drops the commit time of a prewrite.
func errOf(_ uint64, err error) error { return err }

// The rows arrive by replication, which the guard does not see.
func TestARawReadDoesNotMissReplicatedTransactions(t *testing.T) {
	g := newUndecided(t, &surroundings{})
	replica := local.New(g.o.Engine, local.WholeRange(7, 8, 1), 1)
	rawKV := raw.New(g.RawReads(replica), raw.Options{})
	view, err := rawKV.View(t.Context(), wholeRange)
	require.NoError(t, err)
	view.Close()
	require.Equal(t, kind.Undecided, g.Known())

	require.NoError(t, replica.Write(t.Context(), wholeRange, put(engine.Write, "k")))
	_, err = rawKV.View(t.Context(), wholeRange)
	require.Equal(t, &request.WrongKind{Transactional: true}, err)
}
