package host

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/transport"
	"github.com/flotillakv/flotilla/snap"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// network implements machine.Network with Flotilla's transport, and receives what other stores send.
type network struct {
	loop      *loop
	transport *transport.Transport
}

func (h *host) newNetwork() *network {
	return &network{h.loop, transport.New(transport.Options{
		StoreID: h.id.Store, ClusterID: h.id.Cluster, Incarnation: uint64(h.started.UnixNano()),
		Resolve: func(ctx context.Context, id uint64) (string, error) {
			store, err := h.client.GetStore(ctx, id)
			return store.GetAddress(), err
		},
		Unreachable: func(uint64) {}, // Raft repeats what is lost
		DialOptions: []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())},
		BackoffMin:  h.tick, BackoffMax: 4 * h.tick,
	})}
}

func (n *network) Send(m *machine.Message) {
	n.transport.Send(onWire(m))
	n.transport.Flush()
}

// SendSnapshot uses a connection of its own. The rows are in the message, so no chunks follow it.
func (n *network) SendSnapshot(m *machine.Message, done func(arrived bool)) {
	message := onWire(m)
	started := n.loop.background(func(ctx context.Context) {
		stream, _, err := n.transport.OpenSnapshot(ctx, message)
		arrived := err == nil && stream.CloseAndRecv() == nil
		n.loop.post(func() { done(arrived) })
	})
	if !started {
		go n.loop.post(func() { done(false) })
	}
}

// onWire returns a copy that another goroutine may encode while Raft changes its log.
func onWire(m *machine.Message) *raft_serverpb.RaftMessage {
	message := *m.Raft
	message.Entries = slices.Clone(message.Entries)
	return &raft_serverpb.RaftMessage{
		RegionId: m.Region, FromPeer: m.From, ToPeer: m.To, Message: &message,
		RegionEpoch: &metapb.RegionEpoch{ConfVer: m.Epoch.ConfVer, Version: m.Epoch.Version},
	}
}

// HandleRaftMessage implements transport.Handler.
func (n *network) HandleRaftMessage(m *raft_serverpb.RaftMessage) error {
	if m.Message == nil {
		return errors.New("this store takes only the messages of Raft")
	}
	message := &machine.Message{Region: m.RegionId, From: m.FromPeer, To: m.ToPeer, Epoch: epochOf(m.RegionEpoch), Raft: m.Message}
	n.loop.post(func() { n.loop.store.Receive(message) })
	return nil
}

// ReceiveSnapshot implements transport.SnapshotHandler.
func (n *network) ReceiveSnapshot(_ context.Context, m *raft_serverpb.RaftMessage, stream snap.ReceiveStream) error {
	slog.Info("snapshot received", "region", m.RegionId, "index", m.Message.GetSnapshot().GetMetadata().GetIndex())
	return errors.Join(stream.Accept(0), n.HandleRaftMessage(m))
}

func epochOf(e *metapb.RegionEpoch) region.Epoch {
	return region.Epoch{ConfVer: e.GetConfVer(), Version: e.GetVersion()}
}
