package node

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/storefacts"
	model "github.com/flotillakv/flotilla/scheduler/cluster"
)

// What else is on the disk is not what the store uses, also while that is nothing.
func TestAStoreReportsItsOwnUseOfTheDisk(t *testing.T) {
	s := &fakeScheduler{}
	r := &reporter{scheduler: s, vitals: new(Node).vitals, usage: (&Node{dir: dataDirAt(t.TempDir())}).diskUsage, started: time.Now(), reportedPosition: func() uint64 { return 5 }, logger: slog.New(slog.DiscardHandler), settings: new(keptSettings),
		transfers: new(transferAgent)}
	for _, used := range []uint64{0, 4711} {
		require.NoError(t, r.StoreHeartbeat(t.Context(), &pdpb.StoreStats{StoreId: 1, UsedSize: used}))
		beat := s.beats[len(s.beats)-1]
		require.Equal(t, used, beat.UsedSize)
		require.NotZero(t, beat.Capacity)
	}
	r.reserve = s.beats[0].Capacity
	require.NoError(t, r.StoreHeartbeat(t.Context(), &pdpb.StoreStats{StoreId: 1}))
	require.Zero(t, s.beats[2].Available, "what is reserved is no room for replicas")
}

// The scheduler hears at once that a store stops, and every later report says so too.
func TestAStoreThatStopsSaysSo(t *testing.T) {
	s := &fakeScheduler{}
	r := &reporter{scheduler: s, vitals: new(Node).vitals, usage: (&Node{dir: dataDirAt(t.TempDir())}).diskUsage, started: time.Now(), reportedPosition: func() uint64 { return 5 }, logger: slog.New(slog.DiscardHandler), settings: new(keptSettings),
		transfers: new(transferAgent)}
	r.reportStopping(t.Context())
	require.Empty(t, s.beats, "it was never heard of")
	r.stopping.Store(false)

	facts := storefacts.Facts{Interval: time.Second, MaxBytes: 9}
	require.NoError(t, r.StoreHeartbeat(t.Context(), &pdpb.StoreStats{
		StoreId: 7, KeysWritten: 5, PeerStats: []*pdpb.PeerStat{{RegionId: 1}}, XXX_unrecognized: storefacts.Append(nil, facts),
	}))
	require.Equal(t, facts, storefacts.Of(s.beats[0].XXX_unrecognized))
	r.reportStopping(t.Context())
	require.NoError(t, r.StoreHeartbeat(t.Context(), &pdpb.StoreStats{StoreId: 7}))
	require.Len(t, s.beats, 3)
	require.False(t, s.beats[0].IsStopping)
	told := s.beats[1]
	require.True(t, told.IsStopping)
	require.EqualValues(t, 7, told.StoreId)
	require.Equal(t, s.beats[0].Capacity, told.Capacity)
	require.Zero(t, told.KeysWritten, "counted once")
	require.Empty(t, told.PeerStats)
	require.Equal(t, storefacts.Facts{MaxBytes: 9}, storefacts.Of(told.XXX_unrecognized), "no time has passed for the counts")
	require.True(t, s.beats[2].IsStopping)
}

// The last report of a leader may arrive after the first of its successor.
func TestAStaleReportIsNoWarning(t *testing.T) {
	var log strings.Builder
	r := &reporter{logger: slog.New(slog.NewTextHandler(&log, nil))}
	refuse := func(err error) {
		r.onOperator(&pdpb.RegionHeartbeatResponse{RegionId: 4, Header: &pdpb.ResponseHeader{Error: &pdpb.Error{Message: err.Error()}}})
	}
	refuse(&model.StaleRegion{Region: 4, Why: "term 6 is behind 7"})
	require.Empty(t, log.String())
	refuse(&model.BadRegion{Region: 4, Why: "the leader is not one of its peers"})
	require.Contains(t, log.String(), "level=WARN")
}
