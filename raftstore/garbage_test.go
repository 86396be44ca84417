package raftstore_test

import (
	"context"
	"math/rand/v2"
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Whatever another store sends, this one does not panic: it refuses, or it stops
// because what it was made to keep cannot be applied.
func TestGarbageFromOtherStoresNeverPanics(t *testing.T) {
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 0))
		m := newManual(t, 3).boot()
		n := m.nodes[rng.IntN(3)]
		for range 300 {
			_ = n.store.HandleRaftMessage(garbage(rng, n)) // refused or not
			if rng.IntN(3) == 0 {
				n.store.Step()
			}
			if rng.IntN(20) == 0 {
				n.store.Tick()
			}
			if n.failed != nil {
				break
			}
		}
		a := n.submit(put("k", "v"))
		require.NoError(t, n.store.Close(context.Background()))
		require.True(t, a.given, "seed %d", seed)
	}
}

// A replica whose log has lost what its leader saw it acknowledge is quarantined: it
// neither receives nor sends. The store and the region go on.
func TestALostLogQuarantinesItsReplicaOnly(t *testing.T) {
	m := newManual(t, 3).boot()
	leader, n := m.nodes[0], m.nodes[1]
	require.NoError(t, n.store.HandleRaftMessage(&raft_serverpb.RaftMessage{
		RegionId: 1, FromPeer: &metapb.Peer{Id: 101, StoreId: 1}, ToPeer: &metapb.Peer{Id: 102, StoreId: 2},
		Message: &eraftpb.Message{
			MsgType: eraftpb.MessageType_MsgHeartbeat, From: 101, To: 102, Term: n.status().Term,
			Commit: n.status().Last + 1, Context: raft.EncodeRound(1),
		},
	}))
	m.run()
	require.NoError(t, n.failed)
	require.Contains(t, n.status().Quarantined, "acknowledged entries")
	require.Zero(t, n.status().Leader)

	said := n.store.Status().Counters.Messages
	a := leader.submit(put("k", "v"))
	m.run()
	require.Equal(t, answer{given: true}, *a, "two replicas are enough")
	last := n.status().Last
	m.tick(3 * m.config.ElectionTicksMax)
	require.Equal(t, said, n.store.Status().Counters.Messages)
	require.Equal(t, last, n.status().Last)
	a = n.submit(put("k", "w"))
	m.run()
	require.ErrorAs(t, a.err, new(*region.NotLeader))

	require.NoError(t, n.store.Close(t.Context()))
	require.NoError(t, n.log.Close())
	require.NoError(t, m.open(n))
	require.Contains(t, n.status().Quarantined, "acknowledged entries", "a restart brings nothing back")
	m.tick(3 * m.config.ElectionTicksMax)
	require.Equal(t, last, n.status().Last)

	// It is replaced like any other.
	m.change(leader, removePeer, 102, 2)
	m.tick(100)
	require.Empty(t, n.store.Status().Regions)
	require.Empty(t, n.log.Regions())
}

func garbage(rng *rand.Rand, n *manualNode) *raft_serverpb.RaftMessage {
	status := n.store.Status().Regions
	near := func(v uint64) uint64 {
		switch rng.IntN(6) {
		case 0:
			return rng.Uint64()
		case 1:
			return 0
		default:
			return v + rng.Uint64N(4) - min(v, 2)
		}
	}
	var term, last uint64 = 6, 6
	if len(status) > 0 {
		term, last = status[0].Term, status[0].Last
	}
	from := 101 + rng.Uint64N(4)
	message := &eraftpb.Message{
		MsgType: eraftpb.MessageType(rng.IntN(len(eraftpb.MessageType_name) + 1)),
		From:    from, To: 100 + n.id, Term: near(term), LogTerm: near(term), Index: near(last), Commit: near(last),
		Reject: rng.IntN(2) == 0, RejectHint: near(last), RequestSnapshot: near(0),
	}
	if rng.IntN(2) == 0 {
		message.Context = make([]byte, rng.IntN(10))
	}
	for range rng.IntN(4) {
		e := &eraftpb.Entry{EntryType: eraftpb.EntryType(rng.IntN(4)), Term: near(term), Index: near(last + 1), Data: make([]byte, rng.IntN(5))}
		for i := range e.Data {
			e.Data[i] = byte(rng.IntN(4))
		}
		message.Entries = append(message.Entries, e)
	}
	return &raft_serverpb.RaftMessage{
		RegionId: 1, FromPeer: &metapb.Peer{Id: from, StoreId: from - 100}, ToPeer: &metapb.Peer{Id: 100 + n.id, StoreId: n.id},
		RegionEpoch: &metapb.RegionEpoch{ConfVer: near(1), Version: near(1)}, Message: message,
	}
}
