package transfer

import (
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	wire "github.com/flotillakv/flotilla/internal/transferwire"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// scene is region 10, which store 1 leads, while its replica moves from store 2 to store 4.
type scene struct {
	Board
	now    time.Time
	stores []*cluster.Store
	region *cluster.Region
	moves  []operator.Move
	queue  Queue
}

func newScene() *scene {
	s := &scene{now: time.Unix(1000, 0)}
	meta := &metapb.Region{Id: 10, RegionEpoch: &metapb.RegionEpoch{ConfVer: 2, Version: 1}}
	for id := uint64(1); id <= 4; id++ {
		stats := new(pdpb.StoreStats)
		wire.AddOwnLimits(stats, wire.DefaultLimits())
		s.stores = append(s.stores, &cluster.Store{Meta: &metapb.Store{Id: id}, Seen: s.now, Stats: stats})
		meta.Peers = append(meta.Peers, &metapb.Peer{Id: 10 + id, StoreId: id})
	}
	s.region = &cluster.Region{Meta: meta, Leader: meta.Peers[0], PendingPeers: meta.Peers[3:], ApproximateSize: 900, Seen: s.now}
	s.moves = []operator.Move{{Region: 10, From: 2, To: meta.Peers[3], Began: s.now}}
	return s
}

func (s *scene) report(store uint64, atOnce int, work ...wire.Work) {
	s.Add(wire.Report{Store: store, Limits: Limits{Send: Limit{AtOnce: atOnce}, Receive: Limit{AtOnce: atOnce}}, Work: work}, s.now)
}

func (s *scene) list(t *testing.T, limit int) admin.Transfers {
	v, err := cluster.NewView(s.now, 3, s.stores, s.region)
	require.NoError(t, err)
	return s.List(Input{View: v, Settings: settings.Default().With(settings.Changes{}), Moves: s.moves, Queue: s.queue}, limit)
}

var (
	sending   = wire.Work{Kind: wire.Sending, Region: 10, Store: 4, Index: 7, Bytes: 800, Total: 1000, Rate: 400}
	receiving = wire.Work{Kind: wire.Receiving, Region: 10, Store: 1, Index: 7, Bytes: 300, Total: 1000, Rate: 100}
	rejected  = wire.Work{Kind: wire.Sending, Region: 10, Store: 4, Why: "no space"}
)

func TestStagesAndReasons(t *testing.T) {
	older := func(s *scene, stores ...int) {
		for _, id := range stores {
			s.stores[id-1].Stats = &pdpb.StoreStats{SendingSnapCount: 1}
		}
	}
	for name, c := range map[string]struct {
		set             func(*scene)
		stage, waitsFor string
		bytes, rate     int64
	}{
		"no report yet": {func(*scene) {}, admin.StageStarting, "", 0, 0},
		"the leader rejects the learner": {func(s *scene) { s.moves[0].To, s.moves[0].Hitch = &metapb.Peer{Id: 99, StoreId: 4}, "busy" },
			admin.StageStarting, "the leader: busy", 0, 0},
		"another replica goes first": {func(s *scene) { s.moves[0].Ahead, s.moves[0].Step = 1, "add" }, admin.StageQueued, "an earlier step: add", 0, 0},
		"the builders are busy": {func(s *scene) { s.report(1, 8, wire.Work{Kind: wire.Building, Region: 10, Busy: true}) },
			admin.StageBuilding, "store 1, which builds other snapshots", 0, 0},
		"the receiver's figures count": {func(s *scene) { s.report(1, 8, sending); s.report(4, 8, receiving) }, admin.StageCopying, "", 300, 100},
		"the sender reports first":     {func(s *scene) { s.report(1, 8, sending) }, admin.StageCopying, "", 0, 0},
		"the sender fills the buffers of a silent receiver": {func(s *scene) { s.report(1, 8, sending); s.stores[3].Silent = s.now },
			admin.StageCopying, "store 4, which does not answer", 0, 0},
		"the sender's limit": {func(s *scene) { s.report(1, 2, wire.Work{Kind: wire.Sending, Region: 10, Store: 4, Busy: true}) },
			admin.StageCopying, "store 1, which is sending its limit of 2 at once", 0, 0},
		"the receiver is paused": {func(s *scene) {
			s.report(1, 8, rejected)
			s.report(4, 0, wire.Work{Kind: wire.Receiving, Region: 10, Store: 1, Busy: true})
		}, admin.StageCopying, "store 4, where receiving is paused", 0, 0},
		"the receiver rejects it": {func(s *scene) { s.report(1, 8, rejected) }, admin.StageCopying, "another attempt: no space", 0, 0},
		"the receiver is silent": {func(s *scene) { s.report(4, 8, receiving); s.stores[3].Silent = s.now },
			admin.StageCopying, "store 4, which does not answer", 300, 0},
		"the reports have stopped": {func(s *scene) { s.report(4, 8, receiving); s.now = s.now.Add(5 * time.Second) },
			admin.StageCopying, "a report from store 4", 300, 0},
		"an older sender":   {func(s *scene) { older(s, 1); s.report(4, 8, receiving) }, admin.StageCopying, "", 300, 100},
		"an older receiver": {func(s *scene) { older(s, 4); s.report(1, 8, sending) }, admin.StageCopying, "", 800, 400},
		"installing": {func(s *scene) { s.report(4, 8, receiving); s.report(4, 8, wire.Work{Kind: wire.Ingesting, Region: 10}) },
			admin.StageInstalling, "", 1000, 0},
		"installed": {func(s *scene) { s.report(4, 8, receiving); s.report(4, 8) }, admin.StageCatchingUp, "", 1000, 0},
		"promoting": {func(s *scene) { s.moves[0].Ahead = -1 }, admin.StageFinishing, "", 900, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene()
			c.set(s)
			list := s.list(t, 10).Transfers
			require.Len(t, list, 1)
			x := list[0]
			require.Equal(t, []any{c.stage, c.waitsFor, c.bytes, c.rate}, []any{x.Stage, x.WaitsFor, x.Bytes, x.BytesPerSecond})
			require.Equal(t, []any{uint64(2), uint64(1), false}, []any{x.From, x.Sender, x.Unmeasured})
		})
	}

	s := newScene()
	older(s, 1, 4)
	list := s.list(t, 10)
	require.True(t, list.Transfers[0].Unmeasured)
	require.Equal(t, []string{"the list may lack snapshots of stores 1, 4, for which there are no reports"}, list.Notes)
}

func TestASnapshotWithoutAnOperatorIsListedUntilTheReplicaHasCaughtUp(t *testing.T) {
	s := newScene()
	s.moves = nil
	s.report(1, 8, sending)
	s.report(4, 8, receiving)
	list := s.list(t, 10).Transfers
	require.Len(t, list, 1)
	require.Equal(t, []any{"lagging", uint64(0), 7.0}, []any{list[0].Cause, list[0].From, list[0].SecondsLeft})

	s.region.PendingPeers, s.region.Seen = nil, s.now.Add(time.Millisecond)
	require.Empty(t, s.list(t, 10).Transfers)
}

func TestTheTotalIncludesWhatIsNotListed(t *testing.T) {
	s := newScene()
	s.moves[0].By = "plan"
	s.report(4, 8, receiving)
	s.queue = func(limit int) ([]Queued, int, int64, time.Duration) {
		return []Queued{{Region: 20, From: 1, To: 4, Bytes: 500, WaitsFor: "its turn"}, {Region: 21}}[:limit], 30, 15_000, time.Minute
	}
	want := admin.TransferTotal{Replicas: 31, Waiting: 30, Bytes: 300, TotalBytes: 16_000, BytesPerSecond: 100, SecondsLeft: 60}
	require.Equal(t, want, s.list(t, 0).Total)
	list := s.list(t, 2)
	require.Equal(t, want, list.Total)
	require.Equal(t, "plan", list.Transfers[0].Cause)
	require.Equal(t, []admin.Transfer{{RegionID: 20, From: 1, To: 4, Cause: "plan", Stage: admin.StageQueued, WaitsFor: "its turn", TotalBytes: 500}},
		list.Transfers[1:])
}

func TestACopyThatBeginsAgainIsCountedAndFinallyGivenUp(t *testing.T) {
	s, w := newScene(), receiving
	for snapshot := 1; snapshot <= maxSnapshots+1; snapshot++ {
		w.Index++
		alive, repeated := s.Add(wire.Report{Store: 4, Work: []wire.Work{w}}, s.now)
		require.Equal(t, snapshot <= maxSnapshots, len(alive) == 1)
		require.Equal(t, snapshot > 1, len(repeated) == 1)
		require.Equal(t, snapshot, s.list(t, 1).Transfers[0].Snapshots)
	}
	s.Add(wire.Report{Store: 4}, s.now.Add(2*forgetAfter))
	require.Empty(t, s.copies)
}
