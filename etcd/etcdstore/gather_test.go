package etcdstore

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPausesBetweenCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const commit, reaction = 2 * time.Millisecond, time.Millisecond
		var g gathering
		pause := func(took time.Duration, callers, returning int) time.Duration {
			q, began := new(queue), time.Now()
			for range returning {
				time.AfterFunc(reaction, func() { _ = q.add(new(write)) })
			}

			g.noteCommit(took, callers)
			g.notePause(g.pause(q))
			return time.Since(began)
		}

		require.Zero(t, pause(commit, manyCallers-1, manyCallers-1))
		require.Equal(t, reaction, pause(commit, manyCallers, manyCallers))
		require.Equal(t, 2*commit, pause(commit, manyCallers, manyCallers-1))

		require.Zero(t, pause(time.Second, manyCallers, 1))

		// Callers who are too distant for a pause get none for a while.
		for range fruitlessPauses {
			require.Equal(t, maxGatherTime, pause(4*commit, manyCallers, 1))
		}
		require.Zero(t, pause(commit, manyCallers, manyCallers))
		time.Sleep(withoutPauses) //sleep: virtual time
		require.Equal(t, reaction, pause(commit, manyCallers, manyCallers))
	})
}
