package apply

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// couple is two neighbours with replicas on stores 1 to 3: 10 with [b, m), 20 with
// [m, y). 10 is the source.
type couple struct {
	out            strings.Builder
	engine         engine.Engine
	round          *Round
	source, target *Applier
	results        []Result // not yet printed
}

func neighbour(id uint64, start, end string, version uint64) *metapb.Region {
	r := &metapb.Region{
		Id: id, StartKey: []byte(start), EndKey: []byte(end),
		RegionEpoch: &metapb.RegionEpoch{ConfVer: 2, Version: version},
	}
	for store := uint64(1); store <= 3; store++ {
		r.Peers = append(r.Peers, &metapb.Peer{Id: id + store, StoreId: store})
	}
	return r
}

func newCouple() *couple {
	c := &couple{}
	c.engine = &recordingEngine{memdb.New(memdb.Options{}), &c.out, engine.Limits{BatchBytes: 1 << 20, BatchOps: 1000, KeyBytes: 100}}
	c.round = NewRound(c.engine, func(r Result) { c.results = append(c.results, r) })
	open := func(r *metapb.Region) *Applier {
		_, state := InitialState(r, 5, 5)
		return NewApplier(r, state)
	}
	c.source, c.target = open(neighbour(10, "b", "m", 3)), open(neighbour(20, "m", "y", 7))
	return c
}

// entry applies one entry to a region.
func (c *couple) entry(t *testing.T, a *Applier, data []byte) *Entries {
	task := &Entries{Region: a.region.Id, Entries: []*eraftpb.Entry{{Index: a.index + 1, Term: 6, Data: data}}}
	task.Waiters = []Waiter{{Index: a.index + 1, Replies: []Reply{printedReply{&c.out, fmt.Sprintf("%d/%d", a.region.Id, a.index+1)}}}}
	require.NoError(t, c.round.Apply(a, task))
	return task
}

func (c *couple) admin(t *testing.T, a *Applier, r *raft_cmdpb.AdminRequest) *Entries {
	data, err := EncodeAdmin(region.EpochOf(a.region), r)
	require.NoError(t, err)
	return c.entry(t, a, data)
}

func (c *couple) prepare(t *testing.T) { c.admin(t, c.source, prepare(c.target.region)) }

func prepare(target *metapb.Region) *raft_cmdpb.AdminRequest {
	return &raft_cmdpb.AdminRequest{
		CmdType:      raft_cmdpb.AdminCmdType_PrepareMerge,
		PrepareMerge: &raft_cmdpb.PrepareMergeRequest{MinIndex: 5, Target: target},
	}
}

func commit(source *Applier) *raft_cmdpb.AdminRequest {
	return &raft_cmdpb.AdminRequest{
		CmdType: raft_cmdpb.AdminCmdType_CommitMerge,
		CommitMerge: &raft_cmdpb.CommitMergeRequest{SourceState: &raft_serverpb.RegionLocalState{
			State: raft_serverpb.PeerState_Merging, Region: source.region, MergeState: source.merging,
		}},
	}
}

func rollback(commit uint64) *raft_cmdpb.AdminRequest {
	return &raft_cmdpb.AdminRequest{
		CmdType:       raft_cmdpb.AdminCmdType_RollbackMerge,
		RollbackMerge: &raft_cmdpb.RollbackMergeRequest{Commit: commit},
	}
}

// key is how a batch prints it.
func key(k []byte) string { return strings.Trim(fmt.Sprintf("%q", k), `"`) }

// said is what happened since the last time, with binary values left out.
func (c *couple) said() string {
	var b strings.Builder
	for line := range strings.Lines(c.out.String()) {
		if head, _, cut := strings.Cut(line, ` = "\x01`); cut {
			line = head + "\n"
		}
		b.WriteString(line)
	}
	c.out.Reset()
	for _, r := range c.results {
		for _, change := range r.Changes {
			fmt.Fprintf(&b, "region %d at %d: %T\n", r.Region, r.Index, change)
		}
	}
	c.results = nil
	return b.String()
}

// TestMerge tells a merge: what is in which batch.
func TestMerge(t *testing.T) {
	c := newCouple()
	step := func(name string) string { return fmt.Sprintf("-- %s\n%s", name, c.said()) }
	var story strings.Builder

	data, _ := encodeLines(t, &c.out, 3, "put raw c 1")
	c.entry(t, c.source, data)
	c.prepare(t)
	require.NoError(t, c.round.Write())
	story.WriteString(step("prepare"))

	waiting := c.admin(t, c.target, commit(c.source))
	data, _ = encodeLines(t, &c.out, 7, "put raw n 1")
	require.NotNil(t, c.target.Awaits())
	require.NoError(t, c.round.Write())
	story.WriteString(step("the target waits"))

	c.target.Give(&TakeOver{Source: c.source})
	require.NoError(t, c.round.Apply(c.target, waiting))
	require.Nil(t, c.target.Awaits())
	c.entry(t, c.target, data)
	require.NoError(t, c.round.Write())
	story.WriteString(step("the target takes over, and refuses what was made for its old shape"))

	data, _ = encodeLines(t, &c.out, 8, "put raw c 2")
	c.entry(t, c.target, data)
	require.NoError(t, c.round.Write())
	story.WriteString(step("the target serves the keys of both"))
	r := c.target.Region()
	fmt.Fprintf(&story, "region %d from %q to %q, epoch %v\n", r.Id, r.StartKey, r.EndKey, region.EpochOf(r))

	names := strings.NewReplacer(
		key(keys.RegionStateKey(10)), "10 state", key(keys.ApplyStateKey(10)), "10 applied",
		key(keys.RegionStateKey(20)), "20 state", key(keys.ApplyStateKey(20)), "20 applied",
	)
	require.Equal(t, `-- prepare
batch 1
  put raw "c" = "1"
  put local "10 applied"
10/6: applied
batch 2
  put local "10 state"
  put local "10 applied"
10/7: applied
region 10 at 7: *apply.MergePrepared
-- the target waits
-- the target takes over, and refuses what was made for its old shape
batch 3
  put local "10 state"
  delete local "10 applied"
  put local "20 state"
  put local "20 applied"
20/6: applied
20/7: region 20: epoch 2/7 does not match 2/8
region 20 at 7: *apply.Merged
-- the target serves the keys of both
batch 4
  put raw "c" = "2"
  put local "20 applied"
20/8: applied
region 20 from "b" to "y", epoch {2 8}
`, names.Replace(story.String()))
}

func TestAClosedRegionTakesNothingButItsEnd(t *testing.T) {
	c := newCouple()
	c.prepare(t)
	require.NoError(t, c.round.Write())
	c.said()
	require.Equal(t, region.Epoch{ConfVer: 3, Version: 4}, region.EpochOf(c.source.region))

	data, _ := encodeLines(t, &c.out, 4, "put raw c 1")
	c.entry(t, c.source, data)
	c.prepare(t)
	c.admin(t, c.source, rollback(99))
	c.admin(t, c.source, &raft_cmdpb.AdminRequest{
		CmdType: raft_cmdpb.AdminCmdType_CompactLog, CompactLog: &raft_cmdpb.CompactLogRequest{CompactIndex: 6, CompactTerm: 6},
	})
	require.NoError(t, c.round.Write())
	said := c.said()
	require.NotContains(t, said, "put raw")
	require.Contains(t, said, "10/7: region 10: it is merging")
	require.Contains(t, said, "10/8: region 10: it is merging")
	require.Contains(t, said, "10/9: region 10: refused: the merge to roll back is not in progress")
	require.Contains(t, said, "10/10: applied")

	c.admin(t, c.source, rollback(6))
	data, _ = encodeLines(t, &c.out, 5, "put raw c 1")
	c.entry(t, c.source, data)
	require.NoError(t, c.round.Write())
	require.Nil(t, c.source.Merging())
	require.Equal(t, region.Epoch{ConfVer: 3, Version: 5}, region.EpochOf(c.source.region))
	require.Contains(t, c.said(), `put raw "c"`)
}

// Only the very target, in the very shape, takes the source over.
func TestATargetThatHasChangedTakesNothingOver(t *testing.T) {
	for name, change := range map[string]func(c *couple, r *raft_cmdpb.AdminRequest){
		"another version": func(c *couple, _ *raft_cmdpb.AdminRequest) { c.target.region = withEpoch(c.target.region, 0, 1) },
		"other members":   func(c *couple, _ *raft_cmdpb.AdminRequest) { c.target.region = withEpoch(c.target.region, 1, 0) },
		"another target":  func(c *couple, r *raft_cmdpb.AdminRequest) { c.target.region.Id = 30 },
		"no state":        func(_ *couple, r *raft_cmdpb.AdminRequest) { r.CommitMerge.SourceState = nil },
		"no request":      func(_ *couple, r *raft_cmdpb.AdminRequest) { r.CommitMerge = nil },
		"an open source": func(_ *couple, r *raft_cmdpb.AdminRequest) {
			r.CommitMerge.SourceState.State = raft_serverpb.PeerState_Normal
		},
		"no epoch": func(_ *couple, r *raft_cmdpb.AdminRequest) { r.CommitMerge.SourceState.Region = &metapb.Region{Id: 10} },
		"not a neighbour": func(_ *couple, r *raft_cmdpb.AdminRequest) {
			r.CommitMerge.SourceState.Region = neighbour(10, "b", "c", 4)
		},
		"no target at all": func(_ *couple, r *raft_cmdpb.AdminRequest) { r.CommitMerge.SourceState.MergeState = nil },
	} {
		c := newCouple()
		c.prepare(t)
		request := commit(c.source)
		// What the source says was a moment ago.
		named := *c.target.region
		request.CommitMerge.SourceState.MergeState = &raft_serverpb.MergeState{MinIndex: 5, Target: &named, Commit: 6}
		change(c, request)
		before := c.target.Region()
		c.admin(t, c.target, request)
		require.NoError(t, c.round.Write())
		require.Nil(t, c.target.Awaits(), name)
		require.Contains(t, c.said(), "refused", name)
		require.Equal(t, before, c.target.Region(), name)
	}
}

func TestMergesThatMakeNoSenseAreRefused(t *testing.T) {
	for name, spoil := range map[string]func(target *metapb.Region){
		"itself":         func(r *metapb.Region) { r.Id = 10 },
		"no id":          func(r *metapb.Region) { r.Id = 0 },
		"no epoch":       func(r *metapb.Region) { r.RegionEpoch = nil },
		"a gap":          func(r *metapb.Region) { r.StartKey = []byte("n") },
		"fewer replicas": func(r *metapb.Region) { r.Peers = r.Peers[:2] },
		"another store":  func(r *metapb.Region) { r.Peers[2] = &metapb.Peer{Id: 29, StoreId: 9} },
		"another role":   func(r *metapb.Region) { r.Peers[2] = &metapb.Peer{Id: 23, StoreId: 3, Role: metapb.PeerRole_Learner} },
		"joint": func(r *metapb.Region) {
			r.Peers[2] = &metapb.Peer{Id: 23, StoreId: 3, Role: metapb.PeerRole_IncomingVoter}
		},
		"everything else": func(r *metapb.Region) { *r = metapb.Region{} },
	} {
		c := newCouple()
		target := neighbour(20, "m", "y", 7)
		spoil(target)
		c.admin(t, c.source, prepare(target))
		require.NoError(t, c.round.Write())
		require.Nil(t, c.source.Merging(), name)
		require.Contains(t, c.said(), "refused", name)
	}
	c := newCouple()
	c.admin(t, c.source, &raft_cmdpb.AdminRequest{CmdType: raft_cmdpb.AdminCmdType_PrepareMerge})
	require.Nil(t, c.source.Merging())
}

// The applier that is given must be the one that was claimed: anything else means
// that replicas have gone different ways, and the store must not go on.
func TestAnotherSourceThanClaimedEndsTheStore(t *testing.T) {
	for name, spoil := range map[string]func(c *couple){
		"opened again":   func(c *couple) { c.source.merging = nil },
		"another merge":  func(c *couple) { c.source.merging = &raft_serverpb.MergeState{Commit: 8} },
		"another epoch":  func(c *couple) { c.source.region = withEpoch(c.source.region, 0, 1) },
		"another region": func(c *couple) { c.source.region = withEpoch(c.source.region, 0, 0); c.source.region.Id = 11 },
	} {
		c := newCouple()
		c.prepare(t)
		waiting := c.admin(t, c.target, commit(c.source))
		spoil(c)
		c.target.Give(&TakeOver{Source: c.source})
		require.Error(t, c.round.Apply(c.target, waiting), name)
	}
}

func TestMergedRanges(t *testing.T) {
	for _, c := range []struct{ source, target, want [2]string }{
		{[2]string{"b", "m"}, [2]string{"m", "y"}, [2]string{"b", "y"}},
		{[2]string{"m", "y"}, [2]string{"b", "m"}, [2]string{"b", "y"}},
		{[2]string{"", "m"}, [2]string{"m", ""}, [2]string{"", ""}},
		{[2]string{"m", ""}, [2]string{"", "m"}, [2]string{"", ""}},
	} {
		source, target := neighbour(10, c.source[0], c.source[1], 9), neighbour(20, c.target[0], c.target[1], 4)
		require.NoError(t, MayMerge(source, target))
		got := MergeRegions(source, target)
		require.Equal(t, c.want, [2]string{string(got.StartKey), string(got.EndKey)})
		require.Equal(t, region.Epoch{ConfVer: 2, Version: 10}, region.EpochOf(got))
		require.EqualValues(t, 20, got.Id)
	}
	require.Error(t, MayMerge(neighbour(10, "", "", 1), neighbour(20, "", "", 1)), "they overlap")
}
