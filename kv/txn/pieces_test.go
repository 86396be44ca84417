package txn_test

import (
	"bytes"
	"context"
	"fmt"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// numbered returns a prewrite of n keys, of which the first is the primary key.
func numbered(start uint64, n int) percolator.Prewrite {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("%05d", i)
	}
	return write(start, names...)
}

// endings are all ways to end the locks of transaction 10 on named keys.
var endings = map[string]func(ctx context.Context, b *both, keys [][]byte) error{
	"commit": func(ctx context.Context, b *both, keys [][]byte) error {
		return errOf(b.kv.Commit(ctx, b.ref, 10, 20, keys))
	},
	"rollback": func(ctx context.Context, b *both, keys [][]byte) error { return b.kv.Rollback(ctx, b.ref, 10, keys) },
	"resolve to a commit": func(ctx context.Context, b *both, keys [][]byte) error {
		return b.kv.ResolveLocks(ctx, b.ref, []txn.Resolution{{Start: 10, Commit: 20}}, keys)
	},
	"resolve to a rollback": func(ctx context.Context, b *both, keys [][]byte) error {
		return b.kv.ResolveLocks(ctx, b.ref, []txn.Resolution{{Start: 10}}, keys)
	},
}

// newSmall returns a store whose writes take four keys.
func newSmall(t *testing.T) *both {
	b, limits := newBoth(t), request.DefaultLimits()
	limits.WriteKeys = 12
	b.mostRows, b.kv = limits.WriteKeys, txn.New(b.store, txn.Options{Locks: b.locks, Limits: limits})
	return b
}

// locked returns the keys that have a lock.
func (b *both) locked() (keys []string) {
	locks, err := b.kv.ScanLocks(b.t.Context(), b.ref, percolator.Newest, nil, nil, 0)
	require.NoError(b.t, err)
	for _, l := range locks {
		keys = append(keys, string(l.Key))
	}
	return keys
}

// client-java sends up to 32,768 keys in a prewrite and in a commit. client-rust names all keys
// of a region in a rollback, and in a check of secondary locks.
func TestBatchesOfOtherClients(t *testing.T) {
	b, p := newBoth(t), numbered(10, 32<<10)
	b.mostRows = request.DefaultLimits().WriteKeys
	keys := keysOf(p)
	require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, p)))
	found, err := b.kv.CheckSecondaries(t.Context(), b.ref, 10, keys)
	require.NoError(t, err)
	require.Equal(t, len(keys), len(found.Locks))
	require.NoError(t, errOf(b.kv.Commit(t.Context(), b.ref, 10, 20, keys[:20_000])))
	require.NoError(t, b.kv.Rollback(t.Context(), b.ref, 10, keys[20_000:]))
	require.Zero(t, len(b.locked()))
	pairs, err := b.kv.BatchGet(t.Context(), b.ref, txn.Read{At: 20}, slices.Concat(keys, keys, keys))
	require.NoError(t, err)
	require.Equal(t, 3*20_000, len(pairs))
}

// The rows of a request may exceed a log entry although its keys are few.
func TestRequestsWithLargeRows(t *testing.T) {
	for name, change := range map[string]func(*percolator.Prewrite){
		"long primary key": func(p *percolator.Prewrite) { p.Primary = bytes.Repeat([]byte("p"), 8<<10) },
		"long keys": func(p *percolator.Prewrite) {
			p.Mutations = p.Mutations[:850]
			for i := range p.Mutations {
				p.Mutations[i].Key = append(p.Mutations[i].Key, make([]byte, 8000)...)
			}
		},
		"long list of secondaries": func(p *percolator.Prewrite) { // client-rust sets no limit
			p.Protocol, p.Secondaries = percolator.Async, keysOf(numbered(10, 70_000))[1:]
		},
	} {
		t.Run(name, func(t *testing.T) {
			b, p := newBoth(t), numbered(10, 1100)
			change(&p)
			require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, p)))
			require.Equal(t, len(p.Mutations), len(b.locked()))
			require.NoError(t, errOf(b.kv.Commit(t.Context(), b.ref, 10, 20, keysOf(p))))
			require.Zero(t, len(b.locked()))
		})
	}
	t.Run("values in the locks", func(t *testing.T) {
		b, p := newBoth(t), numbered(10, 9500)
		keys := keysOf(p)
		for i := range p.Mutations {
			p.Mutations[i].Value = make([]byte, mvcc.ValueInline)
		}
		for p.Mutations = range slices.Chunk(p.Mutations, 1000) {
			require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, p)))
		}
		require.NoError(t, errOf(b.kv.Commit(t.Context(), b.ref, 10, 20, keys)))
		require.Zero(t, len(b.locked()))
	})
}

// Whichever call of the backend fails, no lock ends before the primary lock, and an error after
// that is an unknown outcome. The repeated request ends the rest.
func TestPrimaryPieceComesFirst(t *testing.T) {
	for name, end := range endings {
		for _, primary := range []string{"00000", "00007", "00014"} {
			t.Run(name+" "+primary, func(t *testing.T) {
				unknown := 0
				for call := 1; ; call++ {
					b, p := newSmall(t), numbered(10, 15)
					p.Primary = []byte(primary)
					require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, p)))
					b.failing, b.failure = call, &region.NotLeader{}
					err := end(t.Context(), b, keysOf(p))
					if b.failing = 0; err == nil {
						require.Empty(t, b.locked())
						break
					}
					if left := b.locked(); slices.Contains(left, primary) {
						require.Len(t, left, 15)
						require.Equal(t, b.failure, err)
					} else {
						require.ErrorAs(t, err, new(*region.Undetermined))
						unknown++
					}
					require.NoError(t, end(t.Context(), b, keysOf(p)))
					require.Empty(t, b.locked())
				}
				require.NotZero(t, unknown)
			})
		}
	}
}

// Secondary keys decide nothing, so their client learns why the rest was not written.
func TestPiecesWithoutThePrimaryKeepTheirError(t *testing.T) {
	for call := 1; ; call++ {
		b, p := newSmall(t), numbered(10, 15)
		require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, p)))
		b.failing, b.failure = call, &region.EpochNotMatch{}
		if err := endings["commit"](t.Context(), b, keysOf(p)[1:]); b.failing == 0 {
			require.Equal(t, b.failure, err)
		} else {
			require.NoError(t, err)
			return
		}
	}
}

// One key of the last piece has the opposite outcome, or lies outside the region.
func TestAllKeysAreCheckedBeforeAnyPiece(t *testing.T) {
	for name, end := range endings {
		t.Run(name, func(t *testing.T) {
			b, p := newSmall(t), numbered(10, 15)
			keys := keysOf(p)
			require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, p)))
			opposite, want := "commit", any(new(*percolator.Committed))
			if name == "commit" || name == "resolve to a commit" {
				opposite, want = "rollback", new(*percolator.LockNotFound)
			}
			require.NoError(t, endings[opposite](t.Context(), b, keys[14:]))
			require.ErrorAs(t, end(t.Context(), b, keys), want)
			require.Len(t, b.locked(), 14)

			b.split(keys[13])
			b.ref = b.one(keys[0])
			require.ErrorAs(t, end(t.Context(), b, keys[:14]), new(*region.KeyNotInRegion))
			require.Len(t, b.locked(), 13)
		})
	}
	t.Run("prewrite", func(t *testing.T) {
		b := newSmall(t)
		require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, write(9, "00014"))))
		require.ErrorAs(t, errOf(b.kv.Prewrite(t.Context(), b.ref, numbered(10, 15))), new(percolator.KeyErrors))
		require.Equal(t, []string{"00014"}, b.locked())
	})
}

func TestOneRoundInPieces(t *testing.T) {
	prewrite := func(b *both, protocol percolator.Protocol, most uint64) (uint64, error) {
		p := numbered(10, 15)
		p.Protocol, p.MaxCommit = protocol, most
		return b.kv.Prewrite(t.Context(), b.ref, p)
	}
	for _, c := range []struct {
		name       string
		protocol   percolator.Protocol
		most, want uint64
	}{
		{"the largest minimum of all pieces", percolator.Async, 100, 51},
		{"one piece falls back", percolator.Async, 50, 0},
		{"one phase needs one write", percolator.OnePhase, 100, 0},
	} {
		b := newSmall(t)
		early := write(10, "00005") // a piece in the middle has the largest minimum, or has fallen back
		early.Primary, early.Protocol, early.MinCommit, early.MaxCommit = []byte("00000"), percolator.Async, 51, c.most
		require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, early)))
		for range 2 {
			got, err := prewrite(b, c.protocol, c.most)
			require.NoError(t, err, c.name)
			require.Equal(t, c.want, got, c.name)
			require.Len(t, b.locked(), 15, c.name)
		}
	}
	b := newSmall(t)
	require.ErrorAs(t, errOf(prewrite(b, percolator.OnePhase, 0)), new(*request.Invalid), "its client cannot fall back")
	require.Empty(t, b.locked())
}

// checking returns an async prewrite that locks its first four keys, and only checks the other four.
func checking() percolator.Prewrite {
	p := numbered(10, 8)
	p.Protocol, p.MaxCommit, p.Secondaries = percolator.Async, 1000, keysOf(p)[1:4]
	for i := 4; i < 8; i++ {
		p.Mutations[i].Op, p.Mutations[i].Value = percolator.CheckNotExists, nil
	}
	return p
}

// An async commit has committed with its last lock, so no check may fail after that.
func TestChecksComeBeforeTheLastLock(t *testing.T) {
	insert := func(b *both) {
		other := write(20, "00007")
		require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, other)))
		require.NoError(t, errOf(b.kv.Commit(t.Context(), b.ref, 20, 30, keysOf(other))))
	}
	for name, b := range map[string]*both{"one write": newBoth(t), "pieces": newSmall(t)} {
		first, err := b.kv.Prewrite(t.Context(), b.ref, checking())
		require.NoError(t, err, name)
		insert(b)
		again, err := b.kv.Prewrite(t.Context(), b.ref, checking())
		require.NoError(t, err, name)
		require.Equal(t, first, again, name)

		require.NoError(t, errOf(b.kv.Commit(t.Context(), b.ref, 10, 40, keysOf(checking())[:4])))
		again, err = b.kv.Prewrite(t.Context(), b.ref, checking())
		require.NoError(t, err, name)
		require.EqualValues(t, 40, again, name)
	}

	b := newSmall(t)
	insert(b)
	require.ErrorAs(t, errOf(b.kv.Prewrite(t.Context(), b.ref, checking())), new(percolator.KeyErrors))
	require.Empty(t, b.locked())

	for call := 1; ; call++ {
		b := newSmall(t)
		b.failing, b.failure = call, &region.NotLeader{}
		if errOf(b.kv.Prewrite(t.Context(), b.ref, checking())) == nil {
			break
		}
		require.Empty(t, b.locked(), "call %d of the backend follows the last lock", call)
	}
}

// A client repeats a request that has timed out. Each attempt has time to check all keys, and to
// write one piece.
func TestRepeatedEndingMakesProgress(t *testing.T) {
	const pieces = 8
	for name, end := range endings {
		b, p := newSmall(t), numbered(10, 4*pieces)
		p.Primary = p.Mutations[13].Key
		require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, p)))
		for left := pieces - 1; left >= 0; left-- {
			b.failing, b.failure = pieces+3, context.DeadlineExceeded
			err := end(t.Context(), b, keysOf(p))
			b.failing = 0
			require.Len(t, b.locked(), 4*left, name)
			require.Equal(t, left == 0, err == nil, "%s: %v", name, err)
		}
	}
}

// A copy of the list would take 24 bytes for each key, which has three in the message.
func TestLongListsOfKeysAreNotCopied(t *testing.T) {
	for name, end := range endings {
		b, keys := newBoth(t), slices.Repeat([][]byte{[]byte("b"), []byte("a")}, 1<<17)
		if name == "rollback" {
			keys[7] = nil // cannot be locked
		}
		require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, write(10, "a", "b"))))
		for range 2 { // the list still has all keys
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			require.NoError(t, end(t.Context(), b, keys), name)
			runtime.ReadMemStats(&after)
			require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(12*len(keys)), name)
			require.Empty(t, b.locked(), name)
		}
	}
}

// A commit in one phase writes no lock, and so no copy of the primary key.
func TestOnePhaseWithALongPrimaryKey(t *testing.T) {
	b, p := newBoth(t), numbered(10, 1100)
	p.Protocol, p.Primary = percolator.OnePhase, bytes.Repeat([]byte("p"), 8<<10)
	p.Mutations[0].Key = p.Primary
	got, err := b.kv.Prewrite(t.Context(), b.ref, p)
	require.NoError(t, err)
	require.EqualValues(t, 11, got)
}

func TestSecondariesInPieces(t *testing.T) {
	b, p := newSmall(t), numbered(10, 15)
	keys := keysOf(p)
	p.Mutations = p.Mutations[1:]
	require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, p)))
	found, err := b.kv.CheckSecondaries(t.Context(), b.ref, 10, keys)
	require.NoError(t, err)
	require.Zero(t, found, "the first key is not locked")
	require.NoError(t, endings["commit"](t.Context(), b, keys[9:10]))
	found, err = b.kv.CheckSecondaries(t.Context(), b.ref, 10, keys)
	require.NoError(t, err)
	require.Equal(t, percolator.Secondaries{Commit: 20}, found)
}

// After a prewrite was rejected for a key, clients roll back all keys, also that one.
func TestRollbackPassesKeysThatCannotBeLocked(t *testing.T) {
	b, long := newBoth(t), make([]byte, 9<<10)
	require.NoError(t, errOf(b.kv.Prewrite(t.Context(), b.ref, write(10, "k"))))
	require.ErrorAs(t, b.kv.Rollback(t.Context(), b.ref, 10, [][]byte{long}), new(*request.Invalid))
	require.NoError(t, b.kv.Rollback(t.Context(), b.ref, 10, [][]byte{long, []byte("k"), nil}))
	require.Empty(t, b.locked())
}
