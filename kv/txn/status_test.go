package txn_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// The transaction that everybody asks about: it begins at second and lives for a second.
const (
	second    = uint64(1000) << 18
	begun     = 5 * second
	ended     = 6 * second // also the last moment at which its lock lives
	committed = ended + 7
)

// both are a store of one region and its model.
type both struct {
	*store
	kv    *txn.KV
	model *model
	t     *testing.T
	ref   region.Ref
}

func newBoth(t *testing.T) *both {
	s := newStore(t, 1000)
	return &both{store: s, kv: s.kv(), model: newModel(), t: t, ref: refOf(s.regions[0])}
}

func (b *both) write(p percolator.Prewrite) {
	err := errOf(b.kv.Prewrite(b.t.Context(), b.ref, p))
	same(b.t, nil, errOf(b.model.prewrite(p)), nil, err)
}

// prewrite locks "k" for the transaction.
func (b *both) prewrite(op percolator.Op, primary string, minCommit uint64) {
	b.write(percolator.Prewrite{Start: begun, Primary: []byte(primary), TTL: 1000, MinCommit: minCommit, Mutations: []percolator.Mutation{{Op: op, Key: []byte("k")}}})
}

// other lets another transaction write "k", and commits it if commit is not 0.
func (b *both) other(start, commit uint64) {
	b.write(percolator.Prewrite{Start: start, Primary: []byte("k"), TTL: 1, Mutations: []percolator.Mutation{{Key: []byte("k")}}})
	if commit != 0 {
		b.commit(start, commit)
	}
}

func (b *both) commit(start, commit uint64) {
	got, err := b.kv.Commit(b.t.Context(), b.ref, start, commit, [][]byte{[]byte("k")})
	want, wantErr := b.model.commit(start, commit, [][]byte{[]byte("k")})
	same(b.t, want, wantErr, got, err)
}

func (b *both) rollback(start uint64) {
	err := b.kv.Rollback(b.t.Context(), b.ref, start, [][]byte{[]byte("k")})
	same(b.t, nil, b.model.rollback(start, [][]byte{[]byte("k")}), nil, err)
}

// states are all that a store can know of the transaction at the key "k".
var states = map[string]func(b *both){
	"nothing":                  func(b *both) {},
	"live lock":                func(b *both) { b.prewrite(percolator.Put, "k", 0) },
	"live lock of a secondary": func(b *both) { b.prewrite(percolator.Put, "another", 0) },
	"live lock, large":         func(b *both) { b.prewrite(percolator.Delete, "k", begun+1) },
	"committed":                func(b *both) { b.prewrite(percolator.Put, "k", 0); b.commit(begun, committed) },
	"committed, only locked":   func(b *both) { b.prewrite(percolator.LockOnly, "k", 0); b.commit(begun, committed) },
	"committed, overwritten": func(b *both) {
		b.prewrite(percolator.Put, "k", 0)
		b.commit(begun, committed)
		b.other(committed+1, committed+2)
	},
	"rolled back": func(b *both) { b.rollback(begun) },
	"rolled back, and others after it": func(b *both) {
		b.rollback(begun)
		b.rollback(begun + 2)
		b.other(begun+3, begun+4)
	},
	"another's lock":    func(b *both) { b.other(begun+1, 0) },
	"another's version": func(b *both) { b.other(begun-2, begun+1) },
}

// CheckStatus is asked about every state at every time with every flag. The answer, what
// the store holds afterwards, and what it says to a late prewrite are the model's.
func TestCheckStatusTable(t *testing.T) {
	var asked int
	for state, reach := range states {
		for _, now := range []uint64{0, begun, ended, ended + 1<<18, percolator.Newest} {
			for _, caller := range []uint64{0, begun - 1, begun + 1, ended, percolator.Newest} {
				for flags := range 8 {
					c := percolator.CheckStatus{
						Primary: []byte("k"), Start: begun, Caller: caller, Now: now,
						RollbackIfNotExist: flags&1 != 0, Pessimistic: flags&2 != 0, VerifyPrimary: flags&4 != 0,
					}
					what := fmt.Sprintf("%s: %+v", state, c)
					b := newBoth(t)
					reach(b)
					for range 2 { // it may come twice
						got, err := b.kv.CheckStatus(t.Context(), b.ref, c)
						want, wantErr := b.model.checkStatus(c)
						same(t, want, wantErr, got, err, what)
					}
					holds(t, b.model, b.kv, b.ref, []byte("k"), what)
					if l := b.model.at([]byte("k")).locked(begun); l != nil && l.MinCommit > begun+1 {
						b.commit(begun, l.MinCommit-1) // it was pushed above this one
						b.commit(begun, l.MinCommit)
					}
					b.prewrite(percolator.Put, "k", 0)
					require.NoError(t, b.engine.Close())
					asked++
				}
			}
		}
	}
	require.Equal(t, len(states)*5*5*8, asked)
}

// A heartbeat never shortens the life of a lock, and never allows an earlier commit.
func TestHeartbeatTakesNothingBack(t *testing.T) {
	b, key := newBoth(t), []byte("k")
	b.prewrite(percolator.Put, "k", begun+5)
	for _, beat := range []struct{ ttl, minCommit uint64 }{{500, begun + 9}, {2000, begun + 2}, {1, 0}} {
		got, err := b.kv.Heartbeat(t.Context(), b.ref, begun, key, beat.ttl, beat.minCommit)
		want, wantErr := b.model.heartbeat(begun, key, beat.ttl, beat.minCommit)
		same(t, want, wantErr, got, err)
		holds(t, b.model, b.kv, b.ref, key)
	}
}

// An async commit may have succeeded already, which its primary lock alone does not show.
func TestCheckStatusLeavesAnAsyncCommitAlone(t *testing.T) {
	b := newBoth(t)
	minCommit, err := b.kv.Prewrite(t.Context(), b.ref, oneRound(percolator.Async, 10, "k"))
	require.NoError(t, err)
	require.NotZero(t, minCommit, "the prewrite fell back to two phases")

	for _, now := range []uint64{minCommit + 2, percolator.Newest} { // the lock is alive, then expired
		check := percolator.CheckStatus{Primary: []byte("k"), Start: 10, Caller: minCommit + 1, Now: now}
		status, err := b.kv.CheckStatus(t.Context(), b.ref, check)
		require.NoError(t, err)
		require.NotNil(t, status.Lock, "the transaction was rolled back")
		require.Equal(t, minCommit, status.Lock.Lock.MinCommit, "the lock was pushed")
	}
}
