package main

import (
	"context"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/scheduler/client"
)

// split cuts a key space that is one region at keys, which are in order: the last
// region again and again, into a hundred parts at a time.
func split(ctx context.Context, scheduler string, keys [][]byte) error {
	return splitKind(ctx, scheduler, keys, true)
}

// splitKind is split for raw keys or for those of transactions.
func splitKind(ctx context.Context, scheduler string, keys [][]byte, raw bool) error {
	const parts = 100
	pd, err := client.New(ctx, []string{scheduler}, client.Options{})
	if err != nil {
		return err
	}
	defer pd.Close()
	stores := map[uint64]tikvpb.TikvClient{}
	for len(keys) > 0 {
		if err := ctx.Err(); err != nil {
			return err
		}
		position := keys[0]
		if !raw {
			position = mvcc.EncodeKey(position)
		}
		at, err := pd.GetRegion(ctx, position)
		if err != nil {
			return err
		}
		if at == nil || at.Leader.GetStoreId() == 0 { // the scheduler is a little behind
			time.Sleep(10 * time.Millisecond)
			continue
		}
		store := at.Leader.StoreId
		if stores[store] == nil {
			s, err := pd.GetStore(ctx, store)
			if err != nil {
				return err
			}
			conn, err := grpc.NewClient(s.Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
			if err != nil {
				return err
			}
			defer func() { _ = conn.Close() }() // it has nothing left to say
			stores[store] = tikvpb.NewTikvClient(conn)
		}
		next := keys[:min(parts, len(keys))]
		resp, err := stores[store].SplitRegion(ctx, &kvrpcpb.SplitRegionRequest{
			Context: &kvrpcpb.Context{RegionId: at.Meta.Id, RegionEpoch: at.Meta.RegionEpoch, Peer: at.Leader}, SplitKeys: next, IsRawKv: raw,
		})
		if err != nil {
			return err
		}
		if resp.RegionError != nil { // so is what it told us
			time.Sleep(10 * time.Millisecond)
			continue
		}
		keys = keys[len(next):]
	}
	return nil
}
