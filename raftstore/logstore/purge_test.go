package logstore_test

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/tests/sim/disk"
)

// A log that is cut as fast as it grows keeps to a few files, written again and
// again; states that are never touched live on, and so does a cold region, whose few
// entries are moved out of the way. A region with a long log pins it and is named.
func TestPurgeRecyclesAndCarriesForward(t *testing.T) {
	d := disk.New(1)
	s := open(t, d, small(1))
	var g logstore.Group
	g.Compact(1, 5, 5)
	g.SetState(1, 3, []byte("never written again"))
	g.SetHardState(1, &eraftpb.HardState{Term: 8, Vote: 2, Commit: 5})
	g.Compact(2, 5, 5)
	require.NoError(t, s.Write(&g))
	busy := func(from, to uint64) {
		for i := from; i < to; i++ {
			g.Reset()
			g.Append(2, entries(6, i, strings.Repeat("x", 3000)))
			g.Compact(2, i, 6)
			require.NoError(t, s.Write(&g))
			require.NoError(t, s.Purge())
		}
	}
	busy(6, 200)
	st := s.Stats()
	require.LessOrEqual(t, st.Segments, 2)
	require.Less(t, st.SegmentsCreated, uint64(8))
	require.Greater(t, st.SegmentsRecycled, uint64(30))
	require.LessOrEqual(t, st.DiskBytes, int64(6*16<<10))

	g.Reset()
	g.Append(1, entries(6, 6, "cold"))
	require.NoError(t, s.Write(&g))
	busy(200, 220)
	require.LessOrEqual(t, s.Stats().Segments, 4)
	require.Positive(t, s.Stats().MovedBytes)

	for i := range uint64(100) {
		g.Reset()
		g.Append(3, entries(6, 1+i, strings.Repeat("y", 3000)))
		require.NoError(t, s.Write(&g))
	}
	before := s.Stats()
	busy(220, 240)
	require.Greater(t, s.Stats().Segments, before.Segments)
	require.EqualValues(t, 3, s.Stats().PinnedBy)

	require.NoError(t, s.Close())
	s = open(t, d, small(2))
	r, _ := s.Region(1)
	require.Equal(t, "never written again", string(r.State(3)))
	require.Equal(t, eraftpb.HardState{Term: 8, Vote: 2, Commit: 5}, r.HardState())
	es, err := r.Entries(6, 7, 100)
	require.NoError(t, err)
	require.Equal(t, "cold", string(es[0].Data))
}

// Segments grow from small ones, so that a new store costs little.
func TestSegmentsGrow(t *testing.T) {
	d := disk.New(1)
	o := small(1)
	o.SegmentBytes = 8 << 20
	s := open(t, d, o)
	require.EqualValues(t, 1<<20, s.Stats().DiskBytes)
	var g logstore.Group
	for i := range uint64(20) {
		g.Reset()
		g.Append(1, entries(1, i+1, string(make([]byte, 1<<20))))
		require.NoError(t, s.Write(&g))
	}
	require.LessOrEqual(t, s.Stats().Segments, 6)
}

// Readers are not disturbed by a writer that cuts and purges under them: they get
// the right entries or are told that these are gone. Method: real goroutines, a
// tiny cache, segments recycled all the time.
func TestReadersBesideWriterAndPurge(t *testing.T) {
	d := disk.New(1)
	o := small(1)
	o.Go, o.CacheBytes = nil, 5_000
	s := open(t, d, o)
	var g logstore.Group
	g.Append(1, entries(1, 1, "begin"))
	require.NoError(t, s.Write(&g))
	r, _ := s.Region(1)
	data := func(i uint64) string { return strings.Repeat(fmt.Sprintf("%08d", i), 60) }

	done := make(chan struct{})
	var running sync.WaitGroup
	for range 2 {
		running.Add(1)
		go func() {
			defer running.Done()
			for {
				select {
				case <-done:
					return
				default:
				}
				first, last := r.FirstIndex(), r.LastIndex()
				es, err := r.Entries(max(first, 2), last+1, math.MaxUint64)
				if errors.Is(err, raft.ErrCompacted) || first >= last {
					continue
				}
				if err != nil {
					t.Errorf("entries of [%d, %d]: %v", first, last, err)
					return
				}
				for _, e := range es {
					if string(e.Data) != data(e.Index) {
						t.Errorf("entry %d is another", e.Index)
						return
					}
				}
			}
		}()
	}
	running.Add(1)
	go func() {
		defer running.Done()
		for {
			select {
			case <-done:
				return
			default:
				if err := s.Purge(); err != nil {
					t.Errorf("purge: %v", err)
					return
				}
			}
		}
	}()
	defer running.Wait()
	defer close(done)

	// On a busy machine, the writer can finish a round before the purge has run at all.
	next := uint64(2)
	wait.Until(t, "segments are purged and recycled beside the writer", func() bool {
		for end := next + 2000; next < end; next++ {
			g.Reset()
			g.Append(1, entries(1, next, data(next)))
			if next > 40 && next%10 == 0 {
				g.Compact(1, next-40, 1)
			}
			require.NoError(t, s.Write(&g))
		}

		st := s.Stats()
		return t.Failed() || st.SegmentsRecycled > 0 && st.SegmentsRecycled+st.SegmentsRemoved > 100
	})
}

// A segment that is being read is not recycled. Method: a reader that is stopped
// in the middle of its read.
func TestPurgeWaitsForReaders(t *testing.T) {
	d := disk.New(1)
	o := small(1)
	o.CacheBytes = -1
	s, r := begun(t, d, o)
	reading, goOn := make(chan struct{}), make(chan struct{})
	d.Inject(func(op disk.Op) error {
		if op.Kind == disk.Read {
			close(reading)
			<-goOn
		}
		return nil
	})
	result := make(chan error, 1)
	go func() {
		_, err := r.Entries(6, 11, math.MaxUint64)
		result <- err
	}()
	<-reading
	var g logstore.Group
	g.Compact(7, 10, 6)
	require.NoError(t, s.Write(&g))
	for i := uint64(11); i < 30; i++ {
		g.Reset()
		g.Append(7, entries(6, i, string(make([]byte, 3000))))
		g.Compact(7, i, 6)
		require.NoError(t, s.Write(&g))
		require.NoError(t, s.Purge())
	}
	require.Zero(t, s.Stats().SegmentsRecycled)
	close(goOn)
	select {
	case err := <-result:
		require.NoError(t, err)
	case <-time.After(10 * time.Second):
		require.Fail(t, "the reader hangs")
	}
	d.Inject(nil)
	require.NoError(t, s.Purge())
	require.LessOrEqual(t, s.Stats().Segments, 2)
}

// A stuck sync holds the writer and nobody else: readers go on, and nothing of the
// write is seen.
func TestNothingIsSeenBeforeItsSync(t *testing.T) {
	d := disk.New(1)
	s, r := begun(t, d, small(1))
	syncing, goOn := make(chan struct{}), make(chan struct{})
	d.Inject(func(op disk.Op) error {
		if op.Kind == disk.Sync {
			close(syncing)
			<-goOn
		}
		return nil
	})
	written := make(chan error, 1)
	go func() {
		var g logstore.Group
		g.Append(7, entries(6, 11, "x"))
		g.Compact(8, 5, 5)
		written <- s.Write(&g)
	}()
	<-syncing
	require.EqualValues(t, 10, r.LastIndex())
	require.Equal(t, []uint64{7}, s.Regions())
	_, err := r.Entries(6, 11, math.MaxUint64)
	require.NoError(t, err)
	d.Inject(nil)
	close(goOn)
	require.NoError(t, <-written)
	require.EqualValues(t, 11, r.LastIndex())
	require.Equal(t, []uint64{7, 8}, s.Regions())
}

// A second store on the same registerer goes on counting with the first one's
// metrics.
func TestMetricsAreSharedByReopenedStores(t *testing.T) {
	d, reg := disk.New(1), prometheus.NewRegistry()
	o := small(1)
	o.Metrics = reg
	s, _ := begun(t, d, o)
	require.NoError(t, s.Close())
	s = open(t, d, o)
	var g logstore.Group
	g.SetState(7, 1, []byte("x"))
	require.NoError(t, s.Write(&g))
	families, err := reg.Gather()
	require.NoError(t, err)
	counted := map[string]float64{}
	for _, f := range families {
		counted[f.GetName()] = f.GetMetric()[0].GetCounter().GetValue()
	}
	require.EqualValues(t, 2, counted["flotilla_logstore_groups_total"])
	require.EqualValues(t, 5, counted["flotilla_logstore_entries_total"])
	require.EqualValues(t, 1, s.Stats().Groups)
}

// While space is scarce the log keeps one small segment, even if an idle region has entries.
func TestAScarceDiskGetsTheLogsSpaceBack(t *testing.T) {
	d, o := disk.New(1), small(1)
	o.SegmentBytes = 256 << 10
	s := open(t, d, o)
	next := uint64(1)
	write := func(n int) {
		for range n {
			var g logstore.Group
			g.Append(2, entries(6, next, strings.Repeat("x", 3000)))
			g.Compact(2, next, 6)
			require.NoError(t, s.Write(&g))
			next++
		}
		require.NoError(t, s.Purge())
		require.NoError(t, s.Purge())
	}
	write(400)
	var g logstore.Group
	g.Append(1, entries(6, 1, "idle"))
	require.NoError(t, s.Write(&g))
	write(64)
	require.Greater(t, s.Stats().DiskBytes, 4*o.SegmentBytes)

	require.NoError(t, s.SetScarce(true))
	write(0)
	require.Equal(t, o.SegmentBytes, s.Stats().DiskBytes)
	write(400)
	require.Equal(t, o.SegmentBytes/8, s.Stats().DiskBytes)
	names, err := d.List("store/log")
	require.NoError(t, err)
	require.LessOrEqual(t, len(names), 2, "%v", names)

	require.NoError(t, s.SetScarce(false))
	write(400)
	require.Greater(t, s.Stats().DiskBytes, 4*o.SegmentBytes)
	require.NoError(t, s.Close())
	idle, ok := open(t, d, o).Region(1)
	require.True(t, ok)
	require.EqualValues(t, 1, idle.LastIndex())
}
