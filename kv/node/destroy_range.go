package node

import (
	"bytes"
	"context"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/scheduler/client"
)

const (
	// destroyTimeout bounds one UnsafeDestroyRange. client-go waits for five minutes.
	destroyTimeout = 4 * time.Minute

	// destroyAttempt bounds the wait for one leader, which may be cut off. The next attempt
	// continues its work.
	destroyAttempt = 30 * time.Second

	destroyPauseFirst, destroyPauseLast = 10 * time.Millisecond, time.Second
)

// A rangeDestroyer serves UnsafeDestroyRange for one store. All its fields must be set.
//
// Replicas must stay equal, so a store deletes nothing by itself: it sends KvDeleteRange to the
// leaders of the keys that it holds. It follows keys and not regions, so splits, merges and a
// replica that lags on this store change nothing.
type rangeDestroyer struct {
	clusterID uint64

	regions  func() []*metapb.Region // of this store
	stopping func() bool             // reports whether this store is stopping

	locate func(ctx context.Context, key []byte) (*client.Region, error) // asks the scheduler
	stores storeconn.Options
}

// destroy implements server.DestroyFunc.
func (d *rangeDestroyer) destroy(ctx context.Context, v kvrpcpb.APIVersion, start, end []byte) error {
	timeout := destroyTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/10*9) // the caller should learn the reason
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	// Ranges are rarely destroyed, so the connections last only for one call.
	conns := storeconn.New(d.stores)
	defer conns.Close()

	lower, upper := mvcc.EncodeKey(start), mvcc.EncodeKey(end)
	for _, r := range d.regions() {
		if from, to, empty := request.Clip(r, lower, upper); !empty {
			if err := d.deleteAll(ctx, conns, v, from, to); err != nil {
				return errors.Errorf("the range is only partly destroyed: region %d is not done (limit %v): %v; repeat the call to continue",
					r.Id, timeout.Round(time.Millisecond), err)
			}
		}
	}
	return nil
}

// deleteAll deletes the encoded range [from, to). It retries until ctx ends, and then returns the
// last reason.
func (d *rangeDestroyer) deleteAll(
	ctx context.Context, conns *storeconn.Pool, v kvrpcpb.APIVersion, from, to []byte,
) (reason error) {
	pause := backoff.Backoff{First: destroyPauseFirst, Max: destroyPauseLast}
	for bytes.Compare(from, to) < 0 {
		if d.stopping() {
			return errors.New("the store is stopping")
		}
		next, err := d.deleteFirst(ctx, conns, v, from, to)
		if err == nil {
			from, reason = next, nil
			pause.Reset()
			continue
		}

		// A later attempt would delete the keys as soon as their restore has succeeded.
		if refusal := keyspace.ParseRefusal(errors.Cause(err).Error()); refusal != nil && refusal.Reason == keyspace.Restoring {
			return err
		}
		if reason == nil || ctx.Err() == nil {
			reason = err
		}
		if pause.Sleep(ctx, env.Real()) != nil {
			return reason
		}
	}
	return nil
}

// deleteFirst deletes the part of [from, to) that is in the region of from, and returns its end.
func (d *rangeDestroyer) deleteFirst(
	ctx context.Context, conns *storeconn.Pool, v kvrpcpb.APIVersion, from, to []byte,
) (next []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, destroyAttempt)
	defer cancel()
	r, err := d.locate(ctx, from)
	if err != nil {
		return nil, errors.WithMessage(err, "ask the scheduler for the leader")
	}
	if r == nil || r.Leader == nil {
		return nil, errors.New("the scheduler knows no leader")
	}
	_, to, empty := request.Clip(r.Meta, from, to)
	start, startOK := mvcc.DecodeKey(from)
	end, endOK := mvcc.DecodeKey(to)
	if empty || !startOK || !endOK {
		return nil, errors.Errorf("the bounds of region %d are not transactional keys around the range", r.Meta.Id)
	}

	leader, err := conns.Acquire(ctx, r.Leader.StoreId)
	if err != nil {
		return nil, err
	}
	answer, err := tikvpb.NewTikvClient(leader.ClientConn).KvDeleteRange(ctx, &kvrpcpb.DeleteRangeRequest{
		Context: &kvrpcpb.Context{
			ClusterId: d.clusterID, RegionId: r.Meta.Id, RegionEpoch: r.Meta.RegionEpoch, Peer: r.Leader, ApiVersion: v,
		},
		StartKey: start, EndKey: end,
	})
	leader.Release(storeconn.Unreachable(err))

	switch {
	case err != nil:
	case answer.RegionError != nil:
		err = errors.New(answer.RegionError.Message)
	case answer.Error != "":
		err = errors.New(answer.Error)
	}
	return to, errors.WithMessagef(err, "leader on store %d", r.Leader.StoreId)
}
