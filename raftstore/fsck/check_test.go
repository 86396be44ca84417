package fsck_test

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/fsck"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/snap"
)

// store is a disk of store 1, made by hand.
type store struct {
	t      *testing.T
	fs     vfs.FS
	engine engine.Engine
	log    logstore.Group
	batch  engine.Batch
}

// newStore has region 2 with keys below m and region 3 with the rest, each with
// entries 6 to 8 of which 7 are applied, and a row in both.
func newStore(t *testing.T) *store {
	s := &store{t: t, fs: vfs.NewMem(), engine: memdb.New(memdb.Options{})}
	for _, r := range []*metapb.Region{region(2, "", "m"), region(3, "m", "")} {
		s.log.Begin(r.Id, keys.InitialIndex, keys.InitialTerm)
		s.log.SetHardState(r.Id, &eraftpb.HardState{Term: 6, Vote: 1, Commit: 7})
		s.log.Append(r.Id, []*eraftpb.Entry{{Index: 6, Term: 6}, {Index: 7, Term: 6, Data: []byte("?")}, {Index: 8, Term: 6}})
		s.state(&raft_serverpb.RegionLocalState{Region: r})
		s.applied(r.Id, 7, 6)
	}
	s.batch.Put(engine.Raw, []byte("a"), []byte("1"))
	s.batch.Put(engine.Raw, []byte("z"), []byte("22"))
	return s
}

func region(id uint64, from, to string) *metapb.Region {
	return &metapb.Region{Id: id, StartKey: []byte(from), EndKey: []byte(to), RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1},
		Peers: []*metapb.Peer{{Id: id*10 + 1, StoreId: 1}, {Id: id*10 + 2, StoreId: 2}}}
}

func (s *store) state(l *raft_serverpb.RegionLocalState) {
	value, err := apply.EncodeRegionState(l)
	require.NoError(s.t, err)
	s.batch.Put(engine.Local, keys.RegionStateKey(l.Region.Id), value)
}

func (s *store) applied(id, index, term uint64) {
	value, err := apply.EncodeApplyState(&apply.State{Floor: 77, ResetTime: 88, RaftApplyState: raft_serverpb.RaftApplyState{AppliedIndex: index, CommitTerm: term,
		TruncatedState: &raft_serverpb.RaftTruncatedState{Index: keys.InitialIndex, Term: keys.InitialTerm}}})
	require.NoError(s.t, err)
	s.batch.Put(engine.Local, keys.ApplyStateKey(id), value)
}

// intent records that a snapshot at index 20 replaces region 3.
func (s *store) intent() snap.Key {
	key := snap.Key{Region: 3, Term: 6, Index: 20}
	data, err := apply.EncodeSnapshot(apply.Snapshot{Region: region(3, "m", ""), Manifest: snap.Manifest{Key: key, Bytes: 1 << 20}})
	require.NoError(s.t, err)
	mark, err := apply.EncodeIntent(&eraftpb.Snapshot{Data: data, Metadata: &eraftpb.SnapshotMetadata{Index: 20, Term: 6}})
	require.NoError(s.t, err)
	s.log.Begin(3, 20, 6)
	s.log.SetState(3, peer.IntentMark, mark)
	return key
}

func (s *store) check(in fsck.Input) *fsck.Report {
	log, err := logstore.Open(s.fs, "log", logstore.Options{})
	require.NoError(s.t, err)
	require.NoError(s.t, log.Write(&s.log))
	require.NoError(s.t, log.Close())
	_, err = s.engine.Write(&s.batch)
	require.NoError(s.t, err)
	in.Store, in.Engine = 1, s.engine
	in.Log, err = logstore.Inspect(s.fs, "log", logstore.Options{})
	require.NoError(s.t, err)
	r := &fsck.Report{Healthy: true}
	fsck.Check(in, r)
	require.NoError(s.t, in.Log.Log.Close())
	return r
}

func TestSoundStore(t *testing.T) {
	r := newStore(t).check(fsck.Input{Detail: 3, Tail: 2})
	require.Empty(t, r.Findings)
	require.True(t, r.Healthy)
	require.Len(t, r.Regions, 2)
	last := r.Regions[1]
	require.Equal(t, []uint64{3, 6, 8, 6, 6, 1, 7, 7, 1, 3}, []uint64{last.ID, last.First, last.Last, last.LastTerm, last.Term, last.Vote,
		last.Commit, last.Applied, last.Rows, last.Bytes})
	require.Equal(t, []fsck.Entry{{Index: 7, Term: 6, Kind: "unreadable", Bytes: 1}, {Index: 8, Term: 6, Kind: "empty, of a new leader"}}, last.Tail)
	require.NotContains(t, last.Start, "m")
}

// Each plant is found, named, and told from what a crash leaves behind.
func TestFindings(t *testing.T) {
	for name, c := range map[string]struct {
		plant  func(s *store, in *fsck.Input)
		damage bool
		what   string
	}{
		"applied beyond the log":  {func(s *store, _ *fsck.Input) { s.applied(3, 9, 6) }, true, "applied up to 9, but its log ends at 8"},
		"a progress row":          {func(s *store, _ *fsck.Input) { s.batch.Put(engine.Local, keys.ProgressKey(0, 0), []byte{1, 3, 7, 2}) }, true, "applied up to 9, but its log ends at 8"},
		"a progress row of noise": {func(s *store, _ *fsck.Input) { s.batch.Put(engine.Local, keys.ProgressKey(0, 0), []byte{1, 3}) }, true, "progress row 030000000000"},
		"another history":         {func(s *store, _ *fsck.Input) { s.applied(3, 7, 7) }, true, "applied 7/7, but its log has term 6 there"},
		"half a state":            {func(s *store, _ *fsck.Input) { s.batch.Delete(engine.Local, keys.ApplyStateKey(3)) }, true, "only one of its region state and its apply state"},
		"a state that is noise":   {func(s *store, _ *fsck.Input) { s.batch.Put(engine.Local, keys.RegionStateKey(3), []byte{9}) }, true, "version 9 is not known"},
		"shared keys": {func(s *store, _ *fsck.Input) {
			s.state(&raft_serverpb.RegionLocalState{Region: region(3, "k", "")})
		}, true, "overlaps region 2"},
		"rows of nobody": {func(s *store, _ *fsck.Input) {
			s.state(&raft_serverpb.RegionLocalState{Region: region(3, "m", "p")})
		}, true, "1 rows between 1B#"},
		"region of another store": {func(s *store, _ *fsck.Input) {
			r := region(3, "m", "")
			r.Peers = r.Peers[1:]
			s.state(&raft_serverpb.RegionLocalState{Region: r})
		}, true, "it has no peer on store 1"},
		"out of service": {func(s *store, _ *fsck.Input) { s.log.SetState(3, peer.QuarantineMark, []byte("lost 7")) }, true, "quarantined: lost 7"},
		"merge under way": {func(s *store, _ *fsck.Input) {
			s.state(&raft_serverpb.RegionLocalState{Region: region(3, "m", ""), State: raft_serverpb.PeerState_Merging,
				MergeState: &raft_serverpb.MergeState{Target: region(2, "", "m")}})
		}, false, "being merged into region 2"},
		"install":                  {func(s *store, in *fsck.Input) { in.Received = append(in.Received, s.intent()) }, false, "a snapshot at index 20 was being installed"},
		"install without its file": {func(s *store, _ *fsck.Input) { s.intent() }, true, "its file is gone"},
		"removal under way": {func(s *store, _ *fsck.Input) {
			s.state(apply.Tombstone(region(3, "m", ""), region(3, "m", "").Peers[0]))
		}, false, "the next start removes them"},
	} {
		t.Run(name, func(t *testing.T) {
			s, in := newStore(t), fsck.Input{}
			c.plant(s, &in)
			r := s.check(in)
			require.NotEmpty(t, r.Findings)
			require.Contains(t, r.Findings[0].What, c.what)
			require.Equal(t, c.damage, r.Findings[0].Damage)
			require.Equal(t, !c.damage, r.Healthy, "%+v", r.Findings)
		})
	}
}
