package raftstore_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/region"
)

const (
	largeValue = 100 << 10
	checkTicks = 5   // between two looks at the estimate
	quietTicks = 40  // ticks after which a region has been scanned, and sleeps
	napTicks   = 400 // between two reports of a sleeping region
)

// sized are stores whose regions are soon scanned, and soon sleep.
type sized struct{ *manual }

func newSized(t *testing.T, stores int, maxBytes uint64) sized {
	m := sized{newSplitting(t, stores)}
	m.config.RegionSplitBytes, m.config.RegionMaxBytes = maxBytes*2/3, maxBytes
	m.config.SplitCheckInterval = checkTicks * m.config.TickInterval
	m.config.HibernateAfter = 10 * m.config.TickInterval
	m.config.SleepHeartbeatInterval = napTicks * m.config.TickInterval
	m.boot()
	return m
}

func (m sized) write(w raftstore.Write) {
	m.t.Helper()
	a := m.nodes[0].submit(&w)
	m.run()
	require.Equal(m.t, answer{given: true}, *a)
}

// rowOps returns the puts of n rows, or with a negative size their deletions.
func rowOps(cf engine.CF, prefix string, n, size int) (ops []engine.Op) {
	for i := range n {
		op := engine.Op{CF: cf, Key: []byte(prefix + key(i)), Delete: size < 0}
		if size >= 0 {
			op.Value = make([]byte, size)
		}
		ops = append(ops, op)
	}
	return ops
}

// reported returns the last size that the scheduler has heard of a region.
func (m sized) reported(id uint64) (bytes uint64) {
	for _, h := range m.ids.regions {
		if h.Region.Id == id && h.ApproximateSize != 0 {
			bytes = h.ApproximateSize
		}
	}
	return bytes
}

func TestTheSizeFollowsTheDeletionOfAFewLargeValues(t *testing.T) {
	for name, c := range map[string]struct {
		fill   []engine.Op
		remove raftstore.Write
	}{
		"deletes": {rowOps(engine.Raw, "l", 8, largeValue), raftstore.Write{Ops: rowOps(engine.Raw, "l", 8, -1)}},
		"expiry":  {rowOps(engine.Raw, "l", 8, largeValue), raftstore.Write{Unchanged: rowOps(engine.Raw, "l", 8, 1)}},
		"a range": {rowOps(engine.Raw, "l", 8, largeValue), raftstore.Write{Ranges: []engine.Range{{CF: engine.Raw, From: []byte("l"), To: []byte("m")}}}},
		"collection": {
			append(rowOps(engine.Default, "l", 8, largeValue), rowOps(engine.Write, "l", 8, 20)...),
			raftstore.Write{Ops: append(rowOps(engine.Default, "l", 8, -1), rowOps(engine.Write, "l", 8, -1)...)},
		},
	} {
		for _, small := range []int{0, 500} {
			m := newSized(t, 1, 1<<30)
			m.write(raftstore.Write{Ops: append(rowOps(engine.Raw, "s", small, 1), c.fill...)})
			m.tick(quietTicks)
			require.Greater(t, m.reported(firstRef.Region), uint64(8*largeValue))
			m.write(c.remove)
			m.tick(quietTicks)
			require.EqualValues(t, max(1, small*(len(key(0))+2)), m.reported(firstRef.Region), "%s beside %d small rows", name, small)
			require.True(t, m.nodes[0].status().Asleep)
		}
	}
}

func TestASleepingRegionIsScannedOnceAfterOverwrites(t *testing.T) {
	m := newSized(t, 3, 1<<30)
	m.write(raftstore.Write{Ops: rowOps(engine.Raw, "l", 8, largeValue)})
	m.tick(quietTicks)
	m.write(raftstore.Write{Ops: rowOps(engine.Raw, "l", 8, 0)})
	m.tick(quietTicks)
	require.True(t, m.nodes[0].status().Asleep)
	scans := 0
	m.nodes[0].engine.onSnapshot = func() { scans++ }
	_, messages := m.count(3 * napTicks)
	require.EqualValues(t, 8*(len(key(0))+1), m.reported(firstRef.Region))
	require.Zero(t, messages)
	require.Equal(t, 1, scans)
}

func TestThePartsOfASplitReportTheirOwnSizes(t *testing.T) {
	m := newSized(t, 3, 3*largeValue)
	m.write(raftstore.Write{Ops: append(rowOps(engine.Raw, "a", 1, 8*largeValue), rowOps(engine.Raw, "b", 1, 100)...)})
	m.tick(2 * quietTicks)
	parts := m.nodes[0].store.Regions()
	require.Len(t, parts, 2)
	check := func(why string) {
		for i, value := range []int{8 * largeValue, 100} {
			require.EqualValues(t, value+len(key(0))+1, m.reported(parts[i].Id), why)
		}
	}
	check("after the split")

	m.ids.regions = nil
	for _, r := range parts {
		m.nodes[0].adminFor(refTo(r), transferTo(region.PeerOn(r, 2).Id, 2))
	}
	m.tick(quietTicks)
	require.True(t, m.nodes[1].leads("a") && m.nodes[1].leads("c"))
	check("under new leaders")
}
