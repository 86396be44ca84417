package transport_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/snap"
)

// receiving is the part of a store that takes snapshots.
type receiving struct {
	manager *snap.Manager
	offer   func(*raft_serverpb.RaftMessage) snap.Offer
	refuse  error // the next one
	breakAt int32 // the stream of the next one ends before that chunk; 0: it does not
	have    []int64
	handed  atomic.Int32
}

func (r *receiving) ReceiveSnapshot(ctx context.Context, m *raft_serverpb.RaftMessage, stream snap.ReceiveStream) error {
	if r.refuse != nil {
		return r.refuse
	}
	h, err := r.manager.Receive(ctx, r.offer(m), &breakingStream{stream, r, atomic.Int32{}})
	if err != nil {
		return err
	}
	h.Release()
	r.handed.Add(1)
	return nil
}

type breakingStream struct {
	snap.ReceiveStream
	r      *receiving
	chunks atomic.Int32
}

func (s *breakingStream) Accept(have int64) error {
	s.r.have = append(s.r.have, have)
	return s.ReceiveStream.Accept(have)
}

func (s *breakingStream) Recv() ([]byte, error) {
	if at := s.r.breakAt; at > 0 && s.chunks.Add(1) == at {
		s.r.breakAt = 0
		return nil, status.Error(codes.Unavailable, "the network is gone")
	}
	return s.ReceiveStream.Recv()
}

func ranges(start, end []byte) []engine.Range {
	return []engine.Range{{CF: engine.Raw, From: start, To: end}}
}

func snapshots(t *testing.T, store uint64) *snap.Manager {
	c := snap.DefaultConfig()
	c.ChunkBytes, c.RetryAfter = 4<<10, 1
	m, err := snap.Open(snap.Options{FS: vfs.NewMem(), Dir: "snap", StoreID: store, Config: c, Env: env.Real(), Ranges: ranges})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, m.Close()) })
	return m
}

// snapshotOf is a file of some rows, at store 1.
func snapshotOf(t *testing.T, m *snap.Manager) *snap.Handle {
	e := memdb.New(memdb.Options{})
	var b engine.Batch
	for i := range 200 {
		b.Put(engine.Raw, fmt.Appendf(nil, "k%04d", i), make([]byte, 300))
	}
	_, err := e.Write(&b)
	require.NoError(t, err)
	h, err := m.Build(t.Context(), snap.Source{Header: snap.Header{Key: snap.Key{Region: 7, Term: 6, Index: 20}}, View: e.Snapshot()})
	require.NoError(t, err)
	t.Cleanup(h.Release)
	return h
}

func TestASnapshotGoesOverAStreamOfItsOwn(t *testing.T) {
	sender := snapshots(t, 1)
	h := snapshotOf(t, sender)
	r := &receiving{manager: snapshots(t, 2), offer: func(m *raft_serverpb.RaftMessage) snap.Offer {
		return snap.Offer{Manifest: h.Manifest(), From: m.FromPeer.StoreId, To: m.ToPeer.StoreId}
	}}
	s := listenFor(t, 2, "", r)
	d := dial(t, nil)
	d.where.Store(uint64(2), s.addr)
	announce := func() *raft_serverpb.RaftMessage {
		m := message(2, 7, 0)
		m.Message = &eraftpb.Message{MsgType: eraftpb.MessageType_MsgSnapshot, Snapshot: &eraftpb.Snapshot{}}
		return m
	}
	send := func(m *raft_serverpb.RaftMessage) error {
		return sender.Send(t.Context(), h, 2, func(ctx context.Context) (snap.SendStream, int64, error) {
			return d.OpenSnapshot(ctx, m)
		})
	}

	// A refusal is told as one, and nothing is tried again.
	r.refuse = &snap.Busy{Work: snap.Receiving, Limit: 1}
	err := send(announce())
	require.ErrorAs(t, err, new(*snap.Refused))
	require.ErrorContains(t, err, "receiving limit is 1")
	require.Equal(t, codes.ResourceExhausted, status.Code(errors.Cause(errors.Unwrap(refused(err)))))
	r.refuse = nil

	// A stream that breaks is followed by one that goes on where it was.
	r.breakAt = 5
	require.NoError(t, send(announce()))
	require.EqualValues(t, 1, r.handed.Load())
	require.Equal(t, []int64{0, 4 * 4 << 10}, r.have)

	// What is not for this store, or from another than it says, does not come in.
	other := announce()
	other.FromPeer.StoreId = 9
	err = send(other)
	require.ErrorAs(t, err, new(*snap.Refused))
	require.ErrorContains(t, err, "cannot send messages of")
	other = announce()
	other.ToPeer.StoreId = 3
	d.where.Store(uint64(3), s.addr)
	err = send(other)
	require.ErrorContains(t, err, "store not match")
	require.EqualValues(t, 1, r.handed.Load())
}

func refused(err error) error {
	var r *snap.Refused
	errors.As(err, &r)
	return r
}

// A store without snapshots says so.
func TestAStoreWithoutSnapshotsRefusesThem(t *testing.T) {
	s := listen(t, 2, "")
	d := dial(t, nil)
	d.where.Store(uint64(2), s.addr)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, _, err := d.OpenSnapshot(ctx, message(2, 7, 0))
	require.ErrorAs(t, err, new(*snap.Refused))
	require.ErrorContains(t, err, "does not accept snapshots")
}
