package peer_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/snap"
)

// follower is a peer on store 2 of three that is driven message by message.
type follower struct {
	t      *testing.T
	region *metapb.Region
	log    *logstore.Store
	peer   *peer.Peer
	wrote  []*logstore.Group // not yet durable
	marks  []peer.Mark       // of them
}

func newFollower(t *testing.T) *follower {
	f := &follower{t: t, region: &metapb.Region{Id: 10, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 3}}}
	for id := uint64(1); id <= 3; id++ {
		f.region.Peers = append(f.region.Peers, &metapb.Peer{Id: 100 + id, StoreId: id})
	}
	var err error
	f.log, err = logstore.Open(vfs.NewMem(), "log", logstore.Options{SegmentBytes: 1 << 20, Rand: rand.New(rand.NewPCG(1, 2)), Go: func(f func()) { f() }})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, f.log.Close()) })
	g := &logstore.Group{}
	g.SetHardState(10, &eraftpb.HardState{Term: keys.InitialTerm, Commit: keys.InitialIndex})
	g.Begin(10, keys.InitialIndex, keys.InitialTerm)
	require.NoError(t, f.log.Write(g))
	log, _ := f.log.Region(10)
	f.peer, err = peer.New(peer.Options{
		Config: &peer.Config{HeartbeatTicks: 2, ElectionTicks: 10, ElectionTicksMax: 20, TickInterval: 100 * time.Millisecond,
			MaxMessageBytes: 1 << 20, MaxInflightMessages: 10, LogGCTicks: 5, LogGCEntries: 2, RegionHeartbeatTicks: 100,
			StaleTicks: 1000, NewcomerTicks: 1000},
		Region: f.region, Self: region.PeerOn(f.region, 2), Log: log, Applied: keys.InitialIndex, Term: keys.InitialTerm,
		Snapshots: true, Rand: rand.New(rand.NewPCG(1, 3)),
	})
	require.NoError(t, err)
	return f
}

// hear hands a message to the peer and collects what it wants done.
func (f *follower) hear(m peer.Msg) *peer.Output {
	out := &peer.Output{Group: &logstore.Group{}}
	f.peer.Handle(m, out)
	f.peer.Output(0, out)
	require.NoError(f.t, out.Err)
	if !out.Group.Empty() {
		f.wrote = append(f.wrote, out.Group)
	}
	f.marks = append(f.marks, out.Persisted...)
	return out
}

func (f *follower) fromLeader(m *eraftpb.Message) peer.RaftMessage {
	m.From, m.To = 101, 102
	return peer.RaftMessage{Message: &raft_serverpb.RaftMessage{
		RegionId: 10, FromPeer: f.region.Peers[0], ToPeer: f.region.Peers[1], RegionEpoch: f.region.RegionEpoch, Message: m,
	}}
}

func (f *follower) snapshot(term, index uint64) peer.RaftMessage {
	members := peer.MembersOf(f.region)
	data, err := apply.EncodeSnapshot(apply.Snapshot{Region: f.region, Manifest: snap.Manifest{
		Key: snap.Key{Region: 10, Term: term, Index: index}, Bytes: 100,
	}})
	require.NoError(f.t, err)
	return f.fromLeader(&eraftpb.Message{MsgType: eraftpb.MessageType_MsgSnapshot, Term: term, Snapshot: &eraftpb.Snapshot{
		Data: data, Metadata: &eraftpb.SnapshotMetadata{ConfState: &members, Index: index, Term: term},
	}})
}

func (f *follower) entries(term, from, to uint64) (entries []*eraftpb.Entry) {
	for i := from; i <= to; i++ {
		entries = append(entries, &eraftpb.Entry{Term: term, Index: i})
	}
	return entries
}

// An install begins when its intent is durable and not with an earlier write; and
// what the log had beyond the snapshot, of a leader that was never followed by a
// quorum, is not behind it afterwards (S8).
func TestS8AnInstallWaitsForItsIntentAndReplacesTheLog(t *testing.T) {
	f := newFollower(t)
	f.hear(f.fromLeader(&eraftpb.Message{MsgType: eraftpb.MessageType_MsgAppend, Term: 6, Index: 5, LogTerm: 5,
		Entries: f.entries(6, 6, 40)}))
	require.NoError(t, f.log.Write(f.wrote...))
	f.wrote = nil
	early := f.marks
	f.marks = nil

	out := f.hear(f.snapshot(7, 20))
	require.Empty(t, out.Apply)
	require.Empty(t, out.Tasks)
	for _, mark := range early {
		require.Empty(t, f.hear(peer.Persisted{Number: mark.Number}).Apply, "this was about the entries before")
	}
	require.True(t, f.peer.Published().View().Installing)

	require.NoError(t, f.log.Write(f.wrote...))
	log, _ := f.log.Region(10)
	require.EqualValues(t, 21, log.FirstIndex())
	require.EqualValues(t, 20, log.LastIndex(), "nothing of term 6 is left")
	require.NotNil(t, log.State(peer.IntentMark))
	require.EqualValues(t, 20, log.HardState().Commit)
	var installs int
	for _, mark := range f.marks {
		for _, task := range f.hear(peer.Persisted{Number: mark.Number}).Apply {
			require.IsType(t, &apply.Install{}, task)
			installs++
		}
	}
	require.Equal(t, 1, installs)
	require.EqualValues(t, 5, f.peer.Published().Applied())

	// A second one has to wait until the first is done for good.
	out = f.hear(f.snapshot(7, 30))
	require.Empty(t, out.Tasks)
	applied := &peer.Applied{Result: apply.Result{Region: 10, Index: 20, Term: 7, Sequence: 8,
		Changes: []apply.Change{&apply.Installed{Region: f.region, Index: 20}}}}
	f.hear(applied)
	require.False(t, f.peer.Published().View().Installing)
	require.EqualValues(t, 20, f.peer.Published().Applied())
	f.wrote = nil
	require.Equal(t, []peer.Task{&peer.WantDurable{}}, f.hear(peer.Tick{Durable: 7}).Tasks, "the engine could still lose it")
	require.Empty(t, f.wrote)
	out = f.hear(peer.Tick{Durable: 8})
	require.Equal(t, []peer.Task{&peer.ReleaseSnapshot{Region: 10}}, out.Tasks)
	require.NoError(t, f.log.Write(f.wrote...))
	require.EqualValues(t, 30, log.TruncatedIndex(), "now the second")
	require.NotNil(t, log.State(peer.IntentMark))
}

// A snapshot waits while entries are on their way through apply, and while what they
// did to other regions could be lost: the log that would repeat it goes.
func TestASnapshotWaitsForWhatIsApplied(t *testing.T) {
	f := newFollower(t)
	f.hear(f.fromLeader(&eraftpb.Message{MsgType: eraftpb.MessageType_MsgAppend, Term: 6, Index: 5, LogTerm: 5,
		Entries: f.entries(6, 6, 9), Commit: 9}))
	require.NoError(t, f.log.Write(f.wrote...))
	for _, mark := range f.marks {
		f.hear(peer.Persisted{Number: mark.Number})
	}
	f.wrote, f.marks = nil, nil
	f.hear(f.snapshot(6, 20))
	require.Empty(t, f.marks, "entries are being applied")
	f.hear(&peer.Applied{Result: apply.Result{Region: 10, Index: 8, Term: 6, Sequence: 3,
		Changes: []apply.Change{&apply.MergeRolledBack{Region: f.region}}}})
	require.Empty(t, f.marks)
	f.hear(&peer.Applied{Result: apply.Result{Region: 10, Index: 9, Term: 6, Sequence: 4}})
	require.Empty(t, f.marks, "a crash could undo what changed the shape of regions")
	f.hear(peer.Tick{Durable: 2})
	require.Empty(t, f.marks)
	f.hear(peer.Tick{Durable: 3})
	require.NotEmpty(t, f.marks)
	require.True(t, f.peer.Published().View().Installing)
}
