package node

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// tickedRaft counts the ticks of a Raft.
type tickedRaft struct {
	*raft.Node
	ticks *atomic.Int64
}

func (r tickedRaft) Tick() {
	r.ticks.Add(1)
	r.Node.Tick()
}

// A store starts alone and without the scheduler, so its disk may be an older copy. As a candidate
// it builds no snapshot for a store that lacks its replica, until it has registered.
func TestAStoreSuppliesNoReplicaUntilItHasRegistered(t *testing.T) {
	c := newCluster(t)
	c.awaitReady()
	other := c.nodes[1].StoreID()
	c.closeStores()
	c.closeScheduler()

	config := c.configs[0]
	config.RaftStore.TickInterval, config.RaftStore.Lease = 2*quantity.Millisecond, 0
	var ticks atomic.Int64
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	n, err := Start(ctx, Options{Config: config, NewRaft: func(c raft.Config, s raft.Storage) (peer.Raft, error) {
		node, err := raft.New(c, s)
		return tickedRaft{node, &ticks}, err
	}})
	require.NoError(t, err)
	c.nodes = []*Node{n}

	r := n.Store().Regions()[0]
	supplies := func() bool {
		_ = n.Store().HandleRaftMessage(missingReplica(r, other, n.StoreID())) // a dropped one is repeated
		return len(n.Store().Status().Snapshots.Files) > 0
	}
	stranded := int64(10 * config.RaftStore.ElectionTicksMax)
	wait.Until(t, "the store supplies its settings, or has had time to", func() bool { return supplies() || ticks.Load() > stranded })
	require.False(t, supplies())

	c.startScheduler()
	wait.Until(t, "the store supplies its settings", supplies)
}

// missingReplica returns the response of a store without a replica to a candidate.
func missingReplica(r *metapb.Region, store, candidate uint64) *raft_serverpb.RaftMessage {
	from, to := region.PeerOn(r, store), region.PeerOn(r, candidate)
	return &raft_serverpb.RaftMessage{
		RegionId: r.Id, FromPeer: from, ToPeer: to, RegionEpoch: r.RegionEpoch,
		Message: &eraftpb.Message{
			MsgType: eraftpb.MessageType_MsgRequestPreVoteResponse, From: from.Id, To: to.Id, Reject: true, Context: []byte("compared"),
		},
	}
}
