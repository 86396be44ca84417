package client_test

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/txnend"
	"github.com/flotillakv/flotilla/kv/client"
)

func TestAPlanChangesNothingAndForceEndKeepsToIt(t *testing.T) {
	keys := []string{"a", "b", "z"}
	for _, test := range []struct {
		name    string
		leave   func(f *fakeCluster) (start, commit uint64)
		found   txnend.Finding
		written []string
	}{
		{"two phases", func(f *fakeCluster) (uint64, uint64) { return f.abandon("a", keys...), 0 }, txnend.FoundUndecided, nil},
		{"no primary lock yet", func(f *fakeCluster) (uint64, uint64) { return f.abandon("a", "z"), 0 }, txnend.FoundUndecided, nil},
		{"committed primary key", func(f *fakeCluster) (uint64, uint64) {
			start := f.abandon("a", keys...)
			f.row("a").commit(start + 1)
			return start, start + 1
		}, txnend.FoundCommitted, keys},
		{"rolled back primary key", func(f *fakeCluster) (uint64, uint64) {
			start := f.abandon("a", keys...)
			f.row("a").rollBack(start)
			return start, 0
		}, txnend.FoundRolledBack, nil},
		{"async", func(f *fakeCluster) (uint64, uint64) { return f.abandonAsync(keys) }, txnend.FoundPrewritten, keys},
		{"async without a lock", func(f *fakeCluster) (uint64, uint64) {
			start, _ := f.abandonAsync(keys, "z")
			return start, 0
		}, txnend.FoundUndecided, nil},
		{"async that fell back", func(f *fakeCluster) (uint64, uint64) {
			start, _ := f.abandonAsync(keys)
			f.row("z").lock.async = false
			return start, 0
		}, txnend.FoundUndecided, nil},
		{"async with a committed key", func(f *fakeCluster) (uint64, uint64) {
			start, commit := f.abandonAsync(keys)
			f.row("z").commit(commit)
			return start, commit
		}, txnend.FoundCommitted, keys},
		{"broken", func(f *fakeCluster) (uint64, uint64) {
			start, commit := f.abandonAsync(keys)
			f.row("z").commit(commit)
			f.row("b").rollBack(start)
			return start, commit
		}, txnend.FoundBroken, []string{"a", "z"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			ctx, f := withTimeout(t), newFake(t, 2, encoded("m"))
			c, other := f.client(client.Options{}), f.abandon("other", "other")
			start, commit := test.leave(f)
			locks := f.locks()
			plan, err := c.Internal().PlanEnd(ctx, client.Timestamp(start))
			require.NoError(t, err)
			require.Len(t, plan.Parts, 1)
			require.Equal(t, test.found, plan.Parts[0].Found)
			require.EqualValues(t, commit, plan.Parts[0].Commit)
			require.Equal(t, locks-1, plan.Parts[0].Locks)
			require.Equal(t, test.found == txnend.FoundBroken, plan.Consent != "")
			if plan.Consent != "" {
				_, err := c.Internal().ForceEnd(ctx, client.Timestamp(start), "")
				require.ErrorAs(t, err, new(*client.Refused))
			}
			require.Equal(t, locks, f.locks())

			done, err := c.Internal().ForceEnd(ctx, client.Timestamp(start), plan.Consent)
			require.NoError(t, err)
			require.Equal(t, plan, done)
			require.Equal(t, 1, f.locks())
			require.True(t, f.row("other").holds(other))
			require.Equal(t, test.written, f.writtenBy(start, keys))
		})
	}
}

func (f *fakeCluster) writtenBy(start uint64, keys []string) (written []string) {
	for _, key := range keys {
		if f.row(key).committed(start) != 0 {
			written = append(written, key)
		}
	}
	return written
}

// The transaction's client takes its deciding step before each request of ForceEnd in turn.
func TestForceEndKeepsARunningTransactionAtomic(t *testing.T) {
	keys := []string{"a", "b", "z"}
	for name, begin := range map[string]func(f *fakeCluster) (start uint64, decide func() (committed bool)){
		"two phases": func(f *fakeCluster) (uint64, func() bool) {
			start := f.abandon("a", keys...)
			return start, func() bool {
				if !f.row("a").holds(start) {
					return false
				}
				f.row("a").commit(start + 1)
				return true
			}
		},
		"async": func(f *fakeCluster) (uint64, func() bool) {
			start, commit := f.abandonAsync(keys)
			late := f.row("z").lock
			f.row("z").lock = nil
			return start, func() bool {
				if f.row("z").rolledBack[start] {
					return false
				}
				f.row("z").lock = late
				f.row("b").commit(commit)
				return true
			}
		},
	} {
		outcomes := map[bool]int{}
		for turn, reached := 1, true; reached; turn++ {
			f := newFake(t, 2, encoded("m"))
			start, decide := begin(f)
			requests, committed := 0, false
			f.before = func(any) *errorpb.Error {
				if requests++; requests == turn {
					committed = decide()
				}
				return nil
			}
			done, err := f.client(client.Options{}).Internal().ForceEnd(withTimeout(t), client.Timestamp(start), "")
			require.NoError(t, err, "%s, request %d", name, turn)
			var want []string
			if committed {
				want = keys
			}
			require.Zero(t, f.locks())
			require.Equal(t, want, f.writtenBy(start, keys), "%s, request %d", name, turn)
			require.Equal(t, committed, done.Parts[0].Commit != 0)
			outcomes[committed]++
			reached = requests >= turn
		}
		require.Len(t, outcomes, 2, name)
	}
}

func TestACycleOfLocksEndsWhenAllHaveExpired(t *testing.T) {
	ctx, f := withTimeout(t), newFake(t, 2, encoded("m"))
	c, start := f.client(client.Options{}), f.abandon("b", "a", "b", "z")
	f.row("b").lock.primary = "z"
	f.row("z").lock.ttl = 3 * ttl
	f.clock += 2 * ttl << 18
	spared, err := c.Internal().EndLocks(ctx, client.Timestamp(start), 0)
	require.NoError(t, err)
	require.EqualValues(t, start, spared)
	require.Equal(t, 3, f.locks())
	f.clock += 2 * ttl << 18
	require.Equal(t, []string{"-"}, values(ctx, t, c, "a"))
	require.Zero(t, f.locks())
}

func TestALockFollowsThePrimaryKeyOfItsPrimaryKey(t *testing.T) {
	ctx, f := withTimeout(t), newFake(t, 2, encoded("m"))
	c, start := f.client(client.Options{}), f.abandon("z", "a", "b", "z")
	f.row("a").lock.primary = "b"
	f.row("z").lock.ttl = 30 * ttl
	f.clock += 2 * ttl << 18
	stray := []client.Lock{{Key: []byte("a"), Primary: []byte("b"), Start: client.Timestamp(start)}}
	alive, err := c.Internal().ResolveLocks(ctx, stray)
	require.NoError(t, err)
	require.Equal(t, 1, alive)
	require.Equal(t, 3, f.locks())

	f.row("z").commit(start + 1)
	alive, err = c.Internal().ResolveLocks(ctx, stray)
	require.NoError(t, err)
	require.Zero(t, alive)
	require.Equal(t, []string{"a", "b", "z"}, f.writtenBy(start, []string{"a", "b", "z"}))
}
