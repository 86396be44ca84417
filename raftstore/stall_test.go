package raftstore_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/tests/sim/disk"
)

// A leader whose disk hangs gives no error, and can write nothing: another replica leads soon.
func TestALeaderWhoseDiskHangsGivesWay(t *testing.T) {
	c := newCluster(t, 3).start().bootstrap()
	c.put("k", "v")
	leader, release := c.leader(), make(chan struct{})
	defer close(release)
	c.nodes[leader].disk.Inject(func(op disk.Op) error {
		if op.Kind == disk.Sync {
			<-release
		}
		return nil
	})
	for range 16 { // 8 s, 40 election time-outs of these tests
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		err := c.tryPut(ctx, "k", "w")
		cancel()
		if err == nil {
			return
		}
	}
	t.Fatalf("no write for 8 s; store %d still leads: %v", leader, c.leader() == leader)
}

// slowReports passes on what a store reports.
type slowReports struct {
	idSource
	stats chan *pdpb.StoreStats
}

func (s *slowReports) StoreHeartbeat(_ context.Context, stats *pdpb.StoreStats) error {
	select {
	case s.stats <- stats:
	default: // the last one was not looked at yet
	}
	return nil
}

// A sync that does not come back raises the slow score like one that took long. The
// scheduler and the store's clients hear of it.
func TestAHungDiskShowsInTheSlowScore(t *testing.T) {
	c, release := newCluster(t, 1), make(chan struct{})
	reports := &slowReports{stats: make(chan *pdpb.StoreStats, 1)}
	c.config.StoreHeartbeatInterval = 100 * quantity.Millisecond
	c.options = func(o *raftstore.Options) { o.Scheduler = reports }
	c.start().bootstrap()
	c.put("k", "v")
	c.nodes[1].disk.Inject(func(op disk.Op) error {
		if op.Kind == disk.Sync {
			<-release
		}
		return nil
	})
	written := make(chan error, 1)
	go func() { written <- c.tryPut(t.Context(), "k", "w") }()
	deadline := time.After(30 * time.Second)
	for told := (&pdpb.StoreStats{}); told.SlowScore <= 1 || !told.IsBusy; {
		select {
		case told = <-reports.stats:
		case <-deadline:
			t.Fatal("the score stays as it is")
		}
	}
	require.Greater(t, c.nodes[1].store.SlowScore(), uint64(1))
	close(release)
	require.NoError(t, <-written)
}

// What waits for a disk that hangs counts against the limit of what waits in memory.
func TestAHungDiskHoldsNoMoreThanTheStoreMay(t *testing.T) {
	m := bootTwentyRegions(t)
	third := m.nodes[2]
	third.hangs = true
	for i := range 20 * 8 {
		require.Equal(t, answer{given: true}, *m.putTo(fmt.Sprintf("r%02d", i%20), strings.Repeat("v", 512<<10)))
	}
	waits := uint64(0)
	for _, r := range third.store.Status().Regions {
		waits += (r.Last - r.Durable) * 512 << 10
	}
	third.hangs = false
	require.LessOrEqual(t, waits, uint64(8*m.config.StorePendingMessageBytes)) // it is 80 MiB
}

// bootTwentyRegions has three stores with twenty regions, r00 to r19, that may hold 2 MiB of
// messages.
func bootTwentyRegions(t *testing.T) *manual {
	m := newSplitting(t, 3)
	m.config.EntryMaxBytes, m.config.StorePendingMessageBytes = 1<<20, 2<<20
	m.boot()
	var cuts []string
	for i := 1; i < 20; i++ {
		cuts = append(cuts, fmt.Sprintf("r%02d", i))
	}
	m.split(m.nodes[0], m.nodes[0].store.Regions()[0], cuts...)
	m.tick(5)
	return m
}

// Each sync ends before the disk counts as stalled, and the slow score would need many heartbeats.
func TestALeaderWhoseSyncsAreSlowGivesWay(t *testing.T) {
	m := newManual(t, 3)
	m.config.TickInterval = 100 * quantity.Millisecond
	m.boot()
	leader := m.nodes[0]
	leader.disk.Inject(func(op disk.Op) error {
		if op.Kind == disk.Sync {
			leader.hangs, leader.idles = true, true // the loops that need no disk continue meanwhile
			m.elapse(3 * time.Second)
			leader.hangs, leader.idles = false, false
		}
		return nil
	})
	defer leader.disk.Inject(nil)

	m.tick(1)
	for range 2 {
		require.True(t, leader.status().Leads, "one slow sync moves no leader")
		leader.submit(put("k", "v"))
		m.run()
	}
	m.elapse(time.Second)
	m.requireRestsOn(2)
}
