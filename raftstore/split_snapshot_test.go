package raftstore_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A store has applied a split and vouched for entries of the new region; then a
// crash undoes the split in its engine, and the old region's log is cut behind it. The
// snapshot of the old region must not jump over the split: the new region's log is
// there and binds this store, and its rows are among those that a snapshot clears.
func TestS6ASnapshotWaitsForASplitThatACrashHasUndone(t *testing.T) {
	m := newSplitting(t, 3).withSnapshots().boot()
	require.Equal(t, answer{given: true}, *m.putTo("a", "before"))
	m.split(m.nodes[0], m.nodes[0].store.Regions()[0], "m")
	m.run()
	require.Equal(t, answer{given: true}, *m.putTo("b", "after"))
	shape := m.nodes[0].shape()
	lost := m.nodes[2]
	require.Equal(t, shape, lost.shape())

	require.NoError(t, lost.store.Close(t.Context()))
	_ = lost.log.Close() // its disk is gone
	lost.store = nil
	lost.disk.Crash(1)
	lost.engine.Engine = lost.engine.Crash(nil)
	for i := range 64 {
		require.Equal(t, answer{given: true}, *m.putTo(fmt.Sprintf("z%02d", i), strings.Repeat("z", 300)))
		if i%8 == 7 {
			require.NoError(t, m.nodes[0].engine.Flush(context.Background()))
			m.tick(10)
		}
	}
	log, _ := m.nodes[0].log.Region(1)
	require.Greater(t, log.FirstIndex(), uint64(20), "the log that store 3 misses is gone")

	m.restart(m.nodes[0], false) // the next leader does not know what store 3 had
	m.tick(60)
	require.NoError(t, m.open(lost))
	m.run()
	m.tick(60)
	require.Equal(t, shape, lost.shape())
	require.Equal(t, "before", engineGet(t, lost.engine, "a"))
	require.Equal(t, "after", engineGet(t, lost.engine, "b"))
	require.Equal(t, strings.Repeat("z", 300), engineGet(t, lost.engine, "z63"))
	require.Equal(t, answer{given: true}, *m.putTo("c", "later"))
}
