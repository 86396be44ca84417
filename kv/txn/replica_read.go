package txn

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/flotillakv/flotilla/internal/closedpb"
	"github.com/flotillakv/flotilla/internal/closedtime"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// span is the user keys of a read: a list, or else the range [lower, upper).
type span struct {
	keys         [][]byte
	lower, upper []byte
}

// bounds returns a range that contains the keys. It shares no memory with the request, which may
// end before a question is sent.
func (s span) bounds() (lower, upper []byte) {
	if len(s.keys) == 0 {
		return bytes.Clone(s.lower), bytes.Clone(s.upper)
	}
	last := slices.MaxFunc(s.keys, bytes.Compare)
	return bytes.Clone(slices.MinFunc(s.keys, bytes.Compare)), append(slices.Clip(last), 0)
}

// onLeader returns ref for a request that only the leader serves.
func onLeader(ref region.Ref) region.Ref {
	ref.Replica, ref.Stale = false, false
	return ref
}

// replicaView returns the view for a follower read or a stale read. It returns neither a view nor an
// error if the read must take the leader's path.
//
// Up to the closed time, the replica has every version and lock that matters. Beyond it, the leader's
// store takes the first steps of View, and names the index up to which they are in the log.
func (kv *KV) replicaView(ctx context.Context, ref region.Ref, at uint64, s span) (*View, error) {
	if kv.closed == nil || !ref.Replica && !ref.Stale {
		return nil, nil
	}
	r, found := kv.closed.Replica(ref.Region)
	if !found {
		return nil, nil // the backend knows why
	}
	stale, reads := ref, max(1, len(s.keys))
	stale.Stale = true
	current := region.EpochOf(r.Region).Version == ref.Epoch.Version
	if current && r.Closed != 0 && at <= r.Closed {
		if v, err := kv.viewAt(ctx, stale, r.Index); err == nil {
			kv.closed.Count(closedtime.Closed, reads)
			return v, nil
		}
	}
	switch {
	case r.Leads:
		kv.closed.Count(closedtime.Leader, reads)
		return nil, nil
	case ref.Stale:
		kv.closed.Count(closedtime.NotReady, reads)
		return nil, kv.replicaRefusal(ctx, stale, &region.DataNotReady{Region: ref.Region, Peer: ref.Peer, Closed: r.Closed})
	}
	if current && r.Leader != nil && r.Applied != 0 {
		index, err := kv.askLeader(ctx, r.Leader.StoreId, ref, at, s)
		if err != nil {
			return nil, err
		}
		if index != 0 {
			kv.closed.Count(closedtime.Asked, reads)
			return kv.viewAt(ctx, ref, index)
		}
		r, _ = kv.closed.Replica(ref.Region) // the leader may have changed
	}
	kv.closed.Count(closedtime.Redirected, reads)
	return nil, kv.replicaRefusal(ctx, stale, &region.NotLeader{Region: ref.Region, Leader: r.Leader})
}

// askLeader returns the index for a follower read, or 0 if the leader's store names none.
func (kv *KV) askLeader(ctx context.Context, store uint64, ref region.Ref, at uint64, s span) (uint64, error) {
	if err := kv.times.check(ctx, at); err != nil {
		return 0, err
	}
	defer phase.From(ctx).Enter(phase.ReadIndex).Resume()
	q := &closedpb.Question{RegionId: ref.Region, Version: ref.Epoch.Version, Time: at}
	q.Lower, q.Upper = s.bounds()
	return kv.closed.Index(ctx, store, q)
}

// replicaRefusal returns the backend's error if the request is wrong, such as for its epoch, and
// otherwise the given one. The backend serves no stale read without an index, so nothing waits.
func (kv *KV) replicaRefusal(ctx context.Context, stale region.Ref, otherwise error) error {
	err := kv.refusal(ctx, stale)
	if err == nil || errors.As(err, new(*region.DataNotReady)) || errors.As(err, new(*region.NotLeader)) {
		return otherwise
	}
	return err
}

// viewAt takes the locks in memory and the engine's view, once the replica has applied an index. With
// index 0 that is everything that was acknowledged before the call.
func (kv *KV) viewAt(ctx context.Context, ref region.Ref, index uint64) (*View, error) {
	v := &View{kv: kv}
	var err error
	if v.view, err = kv.backend.Snapshot(ctx, ref, backend.Read{Index: index, Fresh: func() { v.locks = kv.locks.View() }}); err != nil {
		return nil, err
	}
	return v, nil
}
