package host

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// downAfter is the silence after which a leader reports a peer as down.
const downAfter = 10 * time.Second

// Heartbeat implements machine.Scheduler. It adds the region's size and its silent peers.
func (h *host) Heartbeat(b machine.Heartbeat) {
	size, rows := sizeOf(h.engine.View(), b.Region)
	report := &pdpb.RegionHeartbeatRequest{
		Region: b.Region, Leader: b.Leader, Term: b.Term, PendingPeers: b.Pending,
		ApproximateSize: max(size, 1), ApproximateKeys: rows, // a size of 0 means unknown
	}
	for _, member := range h.raftStatus(b.Leader.GetId()).Progress {
		p, silence := region.PeerByID(b.Region, member.ID), time.Duration(member.Silent)*h.tick
		if p != nil && p.Id != b.Leader.Id && silence > downAfter {
			report.DownPeers = append(report.DownPeers, &pdpb.PeerStats{Peer: p, DownSeconds: uint64(silence.Seconds())})
		}
	}
	if rejection, ok := h.rejections[b.Region.Id]; ok {
		rejection.Attach(report)
		delete(h.rejections, b.Region.Id)
	}
	h.heartbeats.Send(report)
}

// AskSplit implements machine.Scheduler. If it fails, the store's next check asks again.
func (h *host) AskSplit(r *metapb.Region, key []byte) {
	h.loop.background(func(ctx context.Context) { _ = h.split(ctx, r, key) })
}

// Lookup implements machine.Scheduler.
func (h *host) Lookup(id uint64, found func(*metapb.Region)) {
	h.loop.background(func(ctx context.Context) {
		if r, err := h.client.GetRegionByID(ctx, id); err == nil && r != nil {
			h.loop.post(func() { found(r.Meta) })
		}
	})
}

// reportStore sends the store's heartbeats. It returns when the context ends or the store is removed.
func (h *host) reportStore(ctx context.Context) error {
	for pause := time.Tick(time.Second); ctx.Err() == nil; <-pause {
		stats, view := &pdpb.StoreStats{StoreId: h.id.Store, StartTime: uint32(h.started.Unix())}, h.engine.View()
		stats.UsedSize, _ = sizeOf(view, &metapb.Region{})
		stats.RegionCount = uint32(len(initialized(view)))
		if usage, err := vfs.Default.GetDiskUsage(h.dir); err == nil {
			stats.Capacity, stats.Available = usage.TotalBytes, usage.AvailBytes
		}
		_, err := h.client.StoreHeartbeat(ctx, stats, nil)
		if errors.As(err, new(*client.StoreRemoved)) {
			return err
		}
		if err = cmp.Or(err, h.learnKind(ctx)); err != nil && ctx.Err() == nil {
			slog.Warn("store heartbeat failed", "err", err)
		}
	}
	return nil
}

func sizeOf(v machine.View, r *metapb.Region) (size, rows uint64) {
	for row := range v.Rows(r) {
		size += uint64(len(row.Key) + len(row.Value))
		rows++
	}
	return size, rows
}
