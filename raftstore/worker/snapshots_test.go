package worker_test

import (
	"context"
	"log/slog"
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/worker"
	"github.com/flotillakv/flotilla/snap"
	"github.com/flotillakv/flotilla/tests/sim/disk"
)

// A cancelled snapshot is not sent, also when it still waits; the newer one for the same store is.
func TestOnlyTheSnapshotThatIsNotWantedIsCancelled(t *testing.T) {
	m, err := snap.Open(snap.Options{FS: disk.New(1), Dir: "snap", StoreID: 1, Env: env.Real(), Ranges: apply.Ranges})
	require.NoError(t, err)
	defer func() { require.NoError(t, m.Close()) }()
	told := map[uint64]*peer.SnapshotSent{}
	s := worker.NewSnapshots(worker.SnapshotsOptions{
		Manager: m, Engine: memdb.New(memdb.Options{}), Logger: slog.New(slog.DiscardHandler),
		Tell: func(_ uint64, m peer.Msg) {
			sent := m.(*peer.SnapshotSent)
			told[sent.Index] = sent
		},
		Open: func(context.Context, *raft_serverpb.RaftMessage) (snap.SendStream, int64, error) {
			panic("there is no file to send")
		},
	})
	defer s.Close()
	for _, index := range []uint64{5, 9} {
		s.Send(&peer.SendSnapshot{
			Key:     snap.Key{Region: 7, Term: 1, Index: index},
			Message: &raft_serverpb.RaftMessage{ToPeer: &metapb.Peer{Id: 72, StoreId: 2}},
		})
	}
	s.Cancel(peer.CancelSnapshot{Region: 7, Store: 2, Index: 5})
	s.Cancel(peer.CancelSnapshot{Region: 7, Store: 2, Index: 4})
	for s.Step(t.Context()) {
	}
	require.ErrorIs(t, told[5].Err, snap.ErrCancelled)
	require.ErrorContains(t, told[9].Err, "is gone", "it was looked for")
}
