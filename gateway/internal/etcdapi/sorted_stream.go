package etcdapi

import (
	"context"
	"errors"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/gateway/internal/core"
)

var errSeveralMessages = errors.New("the range needs more than one message")

// streamSorted serves a RangeStream that has a sort target, but no order. etcd then sorts each message
// by itself, in ascending order. A range that fits one message thus has the result of Range.
func streamSorted(ctx context.Context, store *etcdstore.Store, r *pb.RangeRequest, send func(*pb.RangeResponse) error) error {
	oneMessage := func(total int) error {
		if total > core.ListBytes/2 {
			return errSeveralMessages
		}
		return nil
	}
	whole, err := store.Range(etcdstore.WithHold(ctx, oneMessage), r)
	if err == nil {
		return send(whole)
	}
	if !errors.Is(err, errSeveralMessages) {
		return err
	}

	return store.RangeStream(ctx, r, func(part *pb.RangeResponse) error {
		slices.SortStableFunc(part.Kvs, func(a, b *mvccpb.KeyValue) int { return etcdstore.CompareBy(r.SortTarget, a, b) })
		return send(part)
	})
}
