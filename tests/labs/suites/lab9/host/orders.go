package host

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/proto/refusal"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// onOrder takes the scheduler's response to a region's heartbeat. The scheduler repeats an order
// until a heartbeat shows its effect, or says that it can never succeed.
func (h *host) onOrder(order *pdpb.RegionHeartbeatResponse) {
	h.loop.background(func(ctx context.Context) {
		err := h.carryOut(ctx, order)
		if err == nil {
			return
		}
		slog.Info("scheduler command rejected", "region", order.RegionId, "err", err)
		rejection := refusal.Refusal{Mark: refusal.MarkOf(order), Why: err.Error(), Final: errors.As(err, new(*request.Invalid))}
		h.loop.post(func() { h.rejections[order.RegionId] = rejection })
	})
}

func (h *host) carryOut(ctx context.Context, order *pdpb.RegionHeartbeatResponse) error {
	c := machine.Command{Region: order.RegionId, Epoch: epochOf(order.RegionEpoch)}
	switch {
	case order.ChangePeer != nil:
		c.Change = &machine.Change{Steps: []*pdpb.ChangePeer{order.ChangePeer}}
	case order.ChangePeerV2 != nil:
		c.Change = &machine.Change{Steps: order.ChangePeerV2.Changes}
	case order.TransferLeader != nil:
		c.Transfer = order.TransferLeader.Peer
		if err := onLoop(h.loop, func() error { return h.checkTransfer(order.TargetPeer.GetId(), c.Transfer.GetId()) }); err != nil {
			return err
		}
	case order.SplitRegion != nil:
		c.Read = true
		return h.splitAll(ctx, h.call(c), order.SplitRegion.Keys)
	case order.Merge != nil:
		return unsupported("merges")
	default:
		return nil
	}
	return h.call(c).Err
}

// checkTransfer rejects a transfer that is unlikely to succeed. A leader takes no proposal during a
// transfer, so repeated orders for a peer that is cut off would keep the region unavailable.
func (h *host) checkTransfer(from, to uint64) error {
	if _, ok := h.nodes[from].(peer.Transferrer); !ok && h.nodes[from] != nil {
		return request.Invalidf("the store's Raft cannot transfer leadership: see lab 2e")
	}
	for _, member := range h.raftStatus(from).Progress {
		if member.ID == to && (member.Match == 0 || member.PendingSnapshot != 0 || member.Silent > electionTicks/2) {
			return fmt.Errorf("peer %d is silent or needs a snapshot", to)
		}
	}
	return nil
}

// splitAll splits the region of a read at each key in turn, or in half if there are no keys.
func (h *host) splitAll(ctx context.Context, read machine.Response, keys [][]byte) error {
	if read.Err != nil {
		return read.Err
	}
	r := read.Region
	if len(keys) == 0 {
		rows := slices.Collect(read.View.Rows(r))
		if len(rows) < 2 {
			return request.Invalidf("the region has too few rows to be split in half")
		}
		keys = [][]byte{rows[len(rows)/2].Key}
	}
	slices.SortFunc(keys, bytes.Compare)
	for _, key := range keys {
		if err := h.split(ctx, r, key); err != nil {
			return err
		}
		r = machine.Clone(r) // the higher keys keep the region's id
		r.RegionEpoch.Version++
	}
	return nil
}

// split gets new ids from the scheduler, and submits the command.
func (h *host) split(ctx context.Context, r *metapb.Region, key []byte) error {
	if err := h.learnKind(ctx); err != nil {
		return err
	}
	if h.knownKind() == kind.Transactional {
		key = mvcc.AlignSplitKey(key) // without its timestamp, so that a key's lock and versions stay together
	}
	if !region.Contains(r, key) || bytes.Equal(key, r.StartKey) {
		return request.Invalidf("the split key is not inside the region")
	}
	if !mvcc.IsEncodedKey(key) { // a client of transactions could not decode this bound
		if err := h.claimKind(false); err != nil {
			return err
		}
	}
	ids, err := h.client.AskBatchSplit(ctx, r, 1)
	if err != nil {
		return err
	}
	split := &machine.Split{Key: key, Region: ids[0].NewRegionId, Peers: ids[0].NewPeerIds}
	if err := h.call(machine.Command{Region: r.Id, Epoch: region.EpochOf(r), Split: split}).Err; err != nil {
		return err
	}
	view := h.engine.View()
	if left, right := view.Replica(split.Region).Region, view.Replica(r.Id).Region; left != nil && right != nil {
		_ = h.client.ReportBatchSplit(ctx, []*metapb.Region{left, right}) // heartbeats tell the same, after an election
	}
	return nil
}
