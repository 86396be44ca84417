package storedata

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog/lifecycle"
	"github.com/flotillakv/flotilla/scheduler/internal/storecall"
	"github.com/flotillakv/flotilla/scheduler/locks"
)

const (
	deleteTimeout = time.Minute // for one region

	lockBatch = 256
)

// stepRetries repeats a step, before the job fails and begins again.
var stepRetries = backoff.Retry{If: backoff.Always, Pause: 250 * time.Millisecond, Attempts: 20}

func (w *Worker) erase(ctx context.Context, c *client.Client, j *lifecycle.Job) error {
	// Stores end the transactions of a range before they delete it, but those of earlier releases
	// leave that to the scheduler. The clients of API V2 stay in their keyspaces.
	if j.Kind == kind.Transactional && !j.V2 {
		now, err := c.Now(ctx)
		if err == nil {
			err = stepRetries.Do(ctx, func() error { return finishCommits(ctx, c, now) })
		}
		if err != nil {
			return err
		}
	}
	for _, rest := range j.Ranges {
		for rest.Contains(rest.Start) {
			if err := stepRetries.Do(ctx, func() error { return w.deleteFirst(ctx, j, &rest) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// finishCommits ends the prewritten locks up to a time in the whole cluster. The outcome of any of
// them may depend on a row of the prefix: its primary key, or a secondary key of async commit.
func finishCommits(ctx context.Context, c *client.Client, upTo client.Timestamp) error {
	var batch []client.Lock
	resolve := func() error {
		alive, err := c.Internal().ResolveLocks(ctx, batch)
		if batch = nil; alive > 0 || locks.IsRefusal(err) {
			return errors.New("a transaction that began before the deletion has not ended: see flotilla txn locks")
		}
		return err
	}
	for l, err := range c.Locks(ctx, nil, nil, upTo) {
		if err == nil && len(batch) == lockBatch {
			err = resolve()
		}
		if err != nil {
			return err
		}
		if !l.Pessimistic {
			batch = append(batch, l)
		}
	}
	return resolve()
}

// deleteFirst deletes the keys of rest that are in its first region, and removes them from rest.
//
// The request has an epoch that was known while this member led, so the split that ends a drop stops
// it, however late it arrives. A client would follow that split, and is therefore not used.
func (w *Worker) deleteFirst(ctx context.Context, j *lifecycle.Job, rest *keyspace.Range) error {
	r := w.Cluster.RegionAt((&keyspace.Catalog{Kind: j.Kind}).Bound(rest.Start))
	switch {
	case !w.Leading():
		return errors.New(phrase.NotLeader)
	case r == nil || r.Leader == nil:
		return errors.New("a region has not reported")
	}
	part, end := *rest, r.Meta.EndKey
	if j.Kind == kind.Transactional {
		end, _ = mvcc.DecodeKey(end)
	}
	if rest.Contains(end) {
		part.End = end
	}
	header := &kvrpcpb.Context{ClusterId: w.Cluster.ID(), RegionId: r.ID(), RegionEpoch: r.Meta.RegionEpoch, Peer: r.Leader}
	extpb.Context(header).AddAllKeyspaces(true)
	result := storecall.Some(ctx, w.Stores, []uint64{r.Leader.StoreId}, deleteTimeout, func(ctx context.Context, _ uint64, conn storecall.Conn) (bool, error) {
		return deleteRange(ctx, conn, header, j, part)
	})[0]
	switch {
	case result.Err != nil:
		return fmt.Errorf("region %d on store %d: %s", r.ID(), result.Store, storecall.Why(result.Err))
	case !result.Value: // the store's text may contain keys
		return fmt.Errorf("store %d refuses to delete the keys of region %d", result.Store, r.ID())
	}
	rest.Start = part.End
	return nil
}

func deleteRange(ctx context.Context, conn storecall.Conn, header *kvrpcpb.Context, j *lifecycle.Job, r keyspace.Range) (done bool, err error) {
	if j.V2 && keyspace.Raw.Reserved().Contains(r.Start) {
		header.ApiVersion = kvrpcpb.APIVersion_V2
	} else if j.Kind == kind.Transactional {
		resp := new(kvrpcpb.DeleteRangeResponse)
		err = conn.Invoke(ctx, "/tikvpb.Tikv/KvDeleteRange", &kvrpcpb.DeleteRangeRequest{Context: header, StartKey: r.Start, EndKey: r.End}, resp)
		if busy := resp.RegionError.GetServerIsBusy(); busy != nil {
			return false, errors.New(busy.Reason) // it says what the store waits for, and names no keys
		}
		return resp.RegionError == nil && resp.Error == "", err
	}
	resp := new(kvrpcpb.RawDeleteRangeResponse)
	err = conn.Invoke(ctx, "/tikvpb.Tikv/RawDeleteRange", &kvrpcpb.RawDeleteRangeRequest{Context: header, StartKey: r.Start, EndKey: r.End}, resp)
	return resp.RegionError == nil && resp.Error == "", err
}
