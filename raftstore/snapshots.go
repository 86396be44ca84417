package raftstore

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/raftstore/admission"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/internal/mailbox"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/snap"
)

// SnapshotRefused is the error for a snapshot that the store cannot accept now.
type SnapshotRefused struct {
	Region uint64
	What   string
}

func (e *SnapshotRefused) Error() string {
	return fmt.Sprintf("region %d: snapshot refused: %s", e.Region, e.What)
}

// arrivalsOptions connect arrivals to their store.
type arrivalsOptions struct {
	storeID uint64
	enabled bool // the store has Options.Snapshots

	lifecycle *sync.Mutex // Store.lifecycle
	router    *router
	index     *region.Index
	makeRoom  func(source, by *metapb.Region)

	flush       func(context.Context) error // of the engine
	flushWanted *atomic.Bool

	stopped  func() bool
	stopping func() error
	dropped  *prometheus.CounterVec // messages, by reason
}

// arrivals admits incoming snapshots, and holds their files until they are durably
// installed. A region has at most one arrival, which reserves its range. peer/snapshot.go
// describes the protocol.
type arrivals struct {
	arrivalsOptions

	mu       sync.Mutex // locked after Store.lifecycle
	byRegion map[uint64]*arrival
}

type arrival struct {
	snapshot apply.Snapshot
	handle   *snap.Handle
}

// reserve records an arrival, unless it overlaps another one.
func (a *arrivals) reserve(s apply.Snapshot, h *snap.Handle) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, other := range a.byRegion { // including the region's own: a file may arrive twice
		if region.Overlap(other.snapshot.Region, s.Region) {
			return &SnapshotRefused{s.Region.Id, fmt.Sprintf("an overlapping snapshot of region %d is being installed", other.snapshot.Region.Id)}
		}
	}
	if a.byRegion == nil {
		a.byRegion = map[uint64]*arrival{}
	}
	a.byRegion[s.Region.Id] = &arrival{s, h}
	return nil
}

func (a *arrivals) find(region uint64) *arrival {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.byRegion[region]
}

// release releases the file and the range of a region's arrival.
func (a *arrivals) release(region uint64) {
	a.mu.Lock()
	held := a.byRegion[region]
	delete(a.byRegion, region)
	a.mu.Unlock()
	if held != nil {
		held.handle.Release()
	}
}

// ReceiveSnapshot receives from stream the file of the snapshot that m announces. It
// returns nil once the file is complete and durable, and the message is in the peer's
// mailbox.
func (s *Store) ReceiveSnapshot(ctx context.Context, m *raft_serverpb.RaftMessage, stream snap.ReceiveStream) error {
	offer, decoded, err := s.arrivals.checkOffer(m)
	if err != nil {
		return err
	}
	h, err := s.options.Snapshots.Receive(ctx, offer, stream)
	if err != nil {
		return err
	}
	return s.arrivals.take(ctx, m, decoded, h)
}

// SnapshotInProgress is a snapshot whose chunks the caller pushes. It replaces
// ReceiveSnapshot for a caller without a goroutine to block.
type SnapshotInProgress struct {
	arrivals *arrivals
	message  *raft_serverpb.RaftMessage
	snapshot apply.Snapshot
	incoming *snap.Incoming
}

// AcceptSnapshot begins to receive a snapshot, or resumes where a broken stream ended.
func (s *Store) AcceptSnapshot(ctx context.Context, m *raft_serverpb.RaftMessage) (*SnapshotInProgress, error) {
	offer, decoded, err := s.arrivals.checkOffer(m)
	if err != nil {
		return nil, err
	}
	in, err := s.options.Snapshots.Accept(ctx, offer)
	if err != nil {
		return nil, err
	}
	return &SnapshotInProgress{&s.arrivals, m, decoded, in}, nil
}

// Have returns how many bytes of the file the store already has.
func (p *SnapshotInProgress) Have() int64 { return p.incoming.Have() }

// Write appends the next chunk.
func (p *SnapshotInProgress) Write(chunk []byte) error { return p.incoming.Write(chunk) }

// Finish verifies the file and delivers the message to the region's peer.
func (p *SnapshotInProgress) Finish(ctx context.Context) error {
	h, err := p.incoming.Finish()
	if err != nil {
		return err
	}
	return p.arrivals.take(ctx, p.message, p.snapshot, h)
}

// Close ends the reception, also after an error. The received bytes are kept for another attempt.
func (p *SnapshotInProgress) Close() { p.incoming.Close() }

// checkOffer returns the offer that m announces, or an error if the store cannot accept it.
func (a *arrivals) checkOffer(m *raft_serverpb.RaftMessage) (snap.Offer, apply.Snapshot, error) {
	var none apply.Snapshot
	if a.stopped() {
		return snap.Offer{}, none, a.stopping()
	}
	if !a.enabled {
		return snap.Offer{}, none, &SnapshotRefused{m.GetRegionId(), "this store accepts no snapshots"}
	}
	decoded, err := admission.CheckSnapshot(a.storeID, m)
	if err == nil {
		err = a.admit(m, decoded)
	}
	if err != nil {
		a.dropped.WithLabelValues("snapshot").Inc()
		return snap.Offer{}, none, err
	}
	descriptor, err := decoded.Region.Marshal()
	if err != nil {
		return snap.Offer{}, none, errors.Wrapf(err, "region %d: encode its descriptor", m.RegionId)
	}
	return snap.Offer{
		Manifest: decoded.Manifest,
		From:     m.FromPeer.StoreId, To: m.ToPeer.StoreId,
		Start: decoded.Region.StartKey, End: decoded.Region.EndKey,
		Check: func(h snap.Header) error {
			if string(h.Descriptor) != string(descriptor) {
				return &SnapshotRefused{m.RegionId, "file and message describe different regions"}
			}
			return nil
		},
	}, decoded, nil
}

// admit checks a snapshot against this store's replicas. It must not overlap another region
// here: such a region lags, and will shrink or be removed.
func (a *arrivals) admit(m *raft_serverpb.RaftMessage, decoded apply.Snapshot) error {
	to := a.router.find(m.RegionId)
	if to == nil {
		return &region.NotFound{Region: m.RegionId}
	}
	view := to.published.View()
	if view.Self.Id != m.ToPeer.Id {
		return &region.PeerMismatch{Region: m.RegionId, Asked: m.ToPeer.Id, Actual: view.Self.Id}
	}
	if now := region.EpochOf(view.Region); region.EpochOf(decoded.Region).Older(now) {
		return &SnapshotRefused{m.RegionId, fmt.Sprintf("its epoch is older than ours, %d/%d", now.ConfVer, now.Version)}
	}
	if decoded.Manifest.Index <= to.published.Committed() {
		if !m.Message.Reject { // a candidate has sent it, and an append would make it pass for the leader
			to.deliver(peer.RaftMessage{Message: appendInPlaceOf(m)}, true)
		}
		return &SnapshotRefused{m.RegionId, fmt.Sprintf("it is at %d, and %d is committed here", decoded.Manifest.Index, to.published.Committed())}
	}
	if held := a.find(m.RegionId); held != nil && held.snapshot.Manifest.Key != decoded.Manifest.Key {
		a.flushWanted.Store(true) // the earlier install may only wait for a flush
		return &SnapshotRefused{m.RegionId, "another one is being installed"}
	}
	var inTheWay error
	for _, other := range a.index.Overlapping(decoded.Region) {
		// A newcomer whose region is already in the index is about to be replaced by a split.
		if other.Id != m.RegionId || !view.Initialised() {
			a.makeRoom(other, decoded.Region)
			inTheWay = &SnapshotRefused{m.RegionId, fmt.Sprintf("it overlaps region %d on this store", other.Id)}
		}
	}
	return inTheWay
}

// appendInPlaceOf returns an empty append at the snapshot's index, for a replica that has
// committed that index already. The replica answers with its position. Otherwise a leader
// that missed the answer to its snapshot would resend it forever.
func appendInPlaceOf(m *raft_serverpb.RaftMessage) *raft_serverpb.RaftMessage {
	last := m.Message.Snapshot.Metadata
	return &raft_serverpb.RaftMessage{
		RegionId: m.RegionId, FromPeer: m.FromPeer, ToPeer: m.ToPeer, RegionEpoch: m.RegionEpoch,
		Message: &eraftpb.Message{
			MsgType: eraftpb.MessageType_MsgAppend, From: m.Message.From, To: m.Message.To, Term: m.Message.Term,
			Index: last.Index, LogTerm: last.Term, Commit: last.Index,
		},
	}
}

// take delivers a received snapshot to its peer.
//
// The split that freed the snapshot's range may not be durable yet. Once the intent is
// durable, a crash must not restore the old range, so take flushes the engine first.
func (a *arrivals) take(ctx context.Context, m *raft_serverpb.RaftMessage, decoded apply.Snapshot, h *snap.Handle) error {
	if err := a.admitAndReserve(m, decoded, h); err != nil {
		h.Release()
		return err
	}
	err := a.flush(ctx)
	if err == nil {
		err = a.deliver(m)
	}
	if err != nil {
		a.release(m.RegionId)
	}
	return err
}

func (a *arrivals) admitAndReserve(m *raft_serverpb.RaftMessage, decoded apply.Snapshot, h *snap.Handle) error {
	a.lifecycle.Lock()
	defer a.lifecycle.Unlock()
	if err := a.admit(m, decoded); err != nil {
		return err
	}
	return a.reserve(decoded, h)
}

func (a *arrivals) deliver(m *raft_serverpb.RaftMessage) error {
	to := a.router.find(m.RegionId)
	if to == nil || to.deliver(peer.RaftMessage{Message: m}, false) == mailbox.Refused {
		return a.stopping()
	}
	return nil
}

// dropSnapshots cancels a removed region's snapshot builds and sends, and drops its partly
// received files.
func (s *Store) dropSnapshots(region uint64) {
	if s.options.Snapshots != nil {
		s.options.Snapshots.DropRegion(region)
	}
}

// onRows continues an install whose rows are in the engine.
func (s *Store) onRows(installed apply.Snapshot) {
	s.applyWorker(installed.Region.Id).submit(&apply.Finish{Region: installed.Region.Id, Snapshot: installed})
}
