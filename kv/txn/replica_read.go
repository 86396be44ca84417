package txn

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/closedtime"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// span is the user keys of a read: a list, or else the range [lower, upper).
type span struct {
	keys         [][]byte
	lower, upper []byte
}

// query returns the question about a read of the keys.
func (s span) query(leader uint64, ref region.Ref, at uint64) *closedtime.Query {
	if len(s.keys) == 0 {
		return closedtime.NewQuery(leader, ref, at, s.lower, s.upper)
	}
	upper := append(make([]byte, 0, 64), slices.MaxFunc(s.keys, bytes.Compare)...) // usually on the stack
	return closedtime.NewQuery(leader, ref, at, slices.MinFunc(s.keys, bytes.Compare), append(upper, 0))
}

// onLeader returns ref for a request that only the leader serves.
func onLeader(ref region.Ref) region.Ref {
	ref.Replica, ref.Stale = false, false
	return ref
}

// asStale returns ref for a request that the replica serves at once or not at all.
func asStale(ref region.Ref) region.Ref {
	ref.Stale = true
	return ref
}

// Query returns the question that View would put to the leader's store, or nil if it would put none.
// A caller with reads of many regions sends their queries together, and then calls QueriedView.
func (kv *KV) Query(ref region.Ref, at uint64, keys [][]byte) *closedtime.Query {
	if kv.closed == nil {
		return nil
	}
	if r, found := kv.closed.Replica(ref.Region); found && !r.Serves(ref, at) && r.MayAsk(ref) {
		return span{keys: keys}.query(r.Leader.StoreId, ref, at)
	}
	return nil
}

// QueriedView is View for the arguments for which Query has returned q. The leader's store takes the
// first steps of View, and names the index up to which the versions and locks are in the log.
func (kv *KV) QueriedView(ctx context.Context, ref region.Ref, at uint64, keys [][]byte, q *closedtime.Query) (*View, error) {
	if q == nil {
		return kv.View(ctx, ref, at, keys)
	}
	if err := kv.times.check(ctx, at); err != nil {
		return nil, err
	}
	index, err := kv.closed.Index(ctx, q)
	if err != nil {
		return nil, err
	}
	reads := max(1, len(keys))
	if index == 0 {
		return nil, kv.redirect(ctx, ref, reads)
	}
	kv.closed.Count(closedtime.Asked, reads)
	return kv.viewAt(ctx, ref, index)
}

// replicaView returns the view for a follower read or a stale read. It returns neither a view nor an
// error if the read must take the leader's path. Up to the closed time, the replica has every version
// and lock that matters.
func (kv *KV) replicaView(ctx context.Context, ref region.Ref, at uint64, s span) (*View, error) {
	if kv.closed == nil || !ref.Replica && !ref.Stale {
		return nil, nil
	}
	r, found := kv.closed.Replica(ref.Region)
	if !found {
		return nil, nil // the backend knows why
	}
	reads := max(1, len(s.keys))
	if r.Serves(ref, at) {
		if v, err := kv.viewAt(ctx, asStale(ref), r.Index); err == nil {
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
		return nil, kv.replicaRefusal(ctx, ref, &region.DataNotReady{Region: ref.Region, Peer: ref.Peer, Closed: r.Closed})
	case r.MayAsk(ref):
		return kv.QueriedView(ctx, ref, at, s.keys, s.query(r.Leader.StoreId, ref, at))
	}
	return nil, kv.redirect(ctx, ref, reads)
}

// redirect returns the error that sends follower reads to the leader.
func (kv *KV) redirect(ctx context.Context, ref region.Ref, reads int) error {
	kv.closed.Count(closedtime.Redirected, reads)
	r, _ := kv.closed.Replica(ref.Region)
	return kv.replicaRefusal(ctx, ref, &region.NotLeader{Region: ref.Region, Leader: r.Leader})
}

// replicaRefusal returns the backend's error if the request is wrong, such as for its epoch, and
// otherwise the given one. The backend serves no stale read without an index, so nothing waits.
func (kv *KV) replicaRefusal(ctx context.Context, ref region.Ref, otherwise error) error {
	err := kv.refusal(ctx, asStale(ref))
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
