package raftstore_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore"
)

// flood writes 16 MiB to the target and says how large the log of store 1 is then.
func (m *manual) flood() int64 {
	for i := range 4000 {
		m.mustWrite(target, fmt.Sprintf("z%d", i%10), strings.Repeat("z", 4<<10))
		if i%200 == 199 {
			for _, n := range m.nodes {
				_ = n.engine.Flush(m.t.Context())
			}
			m.tick(20)
		}
	}
	s := m.nodes[0].log.Stats()
	m.t.Logf("%d bytes, pinned by region %d", s.DiskBytes, s.PinnedBy)
	return s.DiskBytes
}

// A region with a few long entries that falls idle is no reason to keep what all others
// write after them.
func TestFewLongEntriesDoNotPinTheLog(t *testing.T) {
	m := newManual(t, 3).withSnapshots()
	m.config.LogGCEntries, m.config.LogGCMaxEntries = 256, 192<<10 // the defaults
	m.bootPair(1)
	for range 10 {
		m.mustWrite(source, "a", strings.Repeat("a", 40<<10)) // passes with 4<<10
	}
	require.Less(t, m.flood(), int64(8<<20))
}

// Neither is one that keeps its log for a replica that is away.
func TestWhatIsKeptForADownReplicaDoesNotPinTheLog(t *testing.T) {
	m := newManual(t, 3).withSnapshots()
	m.config.LogGCEntries, m.config.LogGCMaxEntries, m.config.LogGCMaxBytes = 16, 192<<10, 1<<20
	m.bootPair(1)
	m.tick(10)
	m.cut[3] = true
	for range 100 {
		m.mustWrite(source, "a", strings.Repeat("a", 4<<10)) // 400 KiB, below the limit
	}
	require.Less(t, m.flood(), int64(8<<20))
}

// On a nearly full disk the log shrinks within seconds, although the engine has no reason to flush
// and the region hibernates. It is enough that a follower's disk is full.
func TestTheLogGivesSpaceBackOnANearlyFullDisk(t *testing.T) {
	m := newManual(t, 3).withSnapshots()
	m.config.DiskReserve, m.config.HibernateAfter = 1000, m.config.TickInterval
	m.config.LogGCInterval, m.config.LogFlushAfter, m.config.LogFlushBytes = 3*quantity.Second, 30*quantity.Second, 256<<20 // the defaults
	free := map[uint64]uint64{1: 5000, 2: 5000, 3: 5000}
	adjust := m.adjust
	m.adjust = func(o *raftstore.Options) {
		if adjust != nil {
			adjust(o)
		}
		id := o.StoreID
		o.FreeSpace = func() (uint64, error) { return free[id], nil }
	}
	m.boot()
	for i := range 250 {
		m.nodes[0].submit(put(fmt.Sprint("k", i%10), strings.Repeat("z", 4<<10)))
		m.run()
	}
	second, follower := int(1e9/m.config.TickInterval.Std()), m.nodes[1]
	m.tick(10 * second)
	require.True(t, follower.status().Asleep)
	require.Greater(t, follower.log.Stats().DiskBytes, int64(1<<20))

	free[follower.id] = 999
	m.tick(20 * second)
	require.LessOrEqual(t, follower.log.Stats().DiskBytes, int64(64<<10), "one segment")
}
