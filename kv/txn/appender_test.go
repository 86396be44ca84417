package txn_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// appending is a store with an Appender for the keys from "j" up to "m".
type appending struct {
	*both
	*txn.Appender
	ends int
}

func startAppending(t *testing.T) *appending {
	a := &appending{both: newBoth(t)}
	require.NoError(t, a.open(begun))
	return a
}

func (a *appending) open(since uint64) (err error) {
	a.Appender, err = a.kv.OpenAppender(a.t.Context(), a.ref, []byte("j"), []byte("m"), since, func() { a.ends++ })
	return err
}

func (a *appending) try(key string, after uint64) (*txn.Appended, error) {
	return a.Append(a.t.Context(), []percolator.Mutation{{Key: []byte(key), Value: []byte("v")}}, after)
}

func (a *appending) append(key string, after uint64) *txn.Appended {
	c, err := a.try(key, after)
	require.NoError(a.t, err)
	return c
}

func (a *appending) has(key string, at uint64) bool {
	_, found, err := a.kv.Get(a.t.Context(), a.ref, txn.Read{At: at}, []byte(key))
	require.NoError(a.t, err)
	return found
}

func TestAppendedCommitsFollowEachOtherAndAllReads(t *testing.T) {
	a := startAppending(t)
	first := a.append("j1", begun+1)
	first.Release()
	require.Equal(t, begun+2, first.Commit())
	require.False(t, a.has("j1", begun+1))
	require.True(t, a.has("j1", begun+2))

	require.False(t, a.has("j2", begun+9))
	second := a.append("j2", first.Commit())
	second.Release()
	require.Equal(t, begun+10, second.Commit())
	require.Zero(t, a.ends)
}

func TestReaderWaitsUntilAnAppendedCommitIsReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startAppending(t)
		c := a.append("j1", begun)
		require.NoError(t, c.Wait(t.Context()))

		found := make(chan bool, 1)
		go func() { found <- a.has("j1", ended) }()
		synctest.Wait()
		require.Empty(t, found)

		c.Release()
		require.True(t, <-found)
	})
}

func TestRejectedCommitLeavesNoGap(t *testing.T) {
	a := startAppending(t)
	a.hold = true
	var commits []*txn.Appended
	for n := range uint64(3) {
		commits = append(commits, a.append(fmt.Sprint("j", n), begun+n))
	}

	a.failing, a.failure = 2, &region.Busy{}
	for n, c := range commits {
		a.held[n]()
		require.Equal(t, n == 0, c.Wait(t.Context()) == nil)
		c.Release()
	}

	require.True(t, a.has("j0", ended))
	require.False(t, a.has("j2", ended))
	require.Equal(t, 1, a.ends)
}

func TestOtherWriterEndsAnAppenderBeforeItIsApplied(t *testing.T) {
	for name, c := range map[string]struct {
		write func(*appending)
		ends  bool
	}{
		"a lock": {func(a *appending) { _, _ = a.kv.Prewrite(a.t.Context(), a.ref, write(ended, "a", "k")) }, true},
		"one phase": {func(a *appending) {
			_, _ = a.kv.Prewrite(a.t.Context(), a.ref, oneRound(percolator.OnePhase, ended, "k"))
		}, true},
		"a range":        {func(a *appending) { _ = a.kv.DeleteRange(a.t.Context(), a.ref, []byte("j"), []byte("z")) }, true},
		"an earlier key": {func(a *appending) { _, _ = a.kv.Prewrite(a.t.Context(), a.ref, write(ended, "j1", "m")) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := startAppending(t)
				a.append("j1", begun).Release()

				a.hold = true
				go c.write(a)
				synctest.Wait()
				require.Len(t, a.held, 1)
				require.Equal(t, c.ends, a.Ended())

				a.hold = false
				a.held[0]()
				_, err := a.try("j2", ended)
				require.Equal(t, c.ends, err != nil)
			})
		})
	}
}

// A transaction that has read the range at its start must not take a later commit there for its own.
func TestReaderOfTheRangeConflictsWithAnAppendedCommit(t *testing.T) {
	const start = begun + 1
	a := startAppending(t)
	require.False(t, a.has("j1", start))
	a.append("j1", start).Release()

	_, err := a.kv.Prewrite(t.Context(), a.ref, oneRound(percolator.OnePhase, start, "j1"))
	require.ErrorAs(t, err, new(percolator.KeyErrors))
}

func TestAppenderOpensOnlyOnAnUnchangedRange(t *testing.T) {
	a := &appending{both: newBoth(t)}
	a.other(begun, 0)
	require.ErrorIs(t, a.open(ended), txn.ErrAppenderEnded, "a lock")

	a.commit(begun, committed)
	require.ErrorIs(t, a.open(ended), txn.ErrAppenderEnded, "a later version")
	require.NoError(t, a.open(committed))

	a.split([]byte("l"))
	a.ref = a.one([]byte("j"))
	require.ErrorIs(t, a.open(committed), txn.ErrAppenderEnded, "a part in another region")
}

// Appends take no notice of each other, so the second Appender would overwrite the first one's commits.
func TestAppenderEndsAnEarlierOneOnItsRange(t *testing.T) {
	a := startAppending(t)
	first := a.Appender
	_, err := a.kv.OpenAppender(t.Context(), a.ref, []byte("m"), []byte("n"), begun, func() {})
	require.NoError(t, err)
	require.False(t, first.Ended())

	require.NoError(t, a.open(begun))
	require.True(t, first.Ended())
	require.False(t, a.Ended())
}
