package core

import (
	"context"
	"fmt"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// Batch runs several operations. On transactional keys they are one transaction.
func (c *Call) Batch(ctx context.Context, req *gatewaypb.BatchRequest) (*gatewaypb.BatchResponse, error) {
	return serve(ctx, c, req, func(ctx context.Context, t target) (*gatewaypb.BatchResponse, error) {
		if err := checkList(&totals{}, "operations", req.Operations, t.checkOperation); err != nil {
			return nil, err
		}
		if t.txn {
			resp, err := c.transact(ctx, t, &gatewaypb.TxnRequest{Success: req.Operations})
			return &gatewaypb.BatchResponse{Results: resp.GetResults(), CommitTs: resp.GetCommitTs()}, err
		}

		batch := &rawBatch{kv: t.kv}
		results, err := (&reader{call: c, from: batch}).evaluate(ctx, req.Operations)
		if err == nil && len(batch.changes) > 0 {
			err = sendAll(ctx, t.kv, batch.changes)
		}
		return &gatewaypb.BatchResponse{Results: results}, err
	})
}

// sendAll writes raw keys. The first goes alone, so that a missing right or a full keyspace is
// reported as such. After it, no error can promise that the batch had no effect.
func sendAll(ctx context.Context, kv *client.Client, changes []change) error {
	if err := changes[0].send(ctx, kv); err != nil {
		return err
	}
	var puts []client.PairTTL
	var deletes [][]byte
	for _, ch := range changes[1:] {
		if ch.value == nil {
			deletes = append(deletes, ch.key)
		} else {
			puts = append(puts, client.PairTTL{Pair: client.Pair{Key: ch.key, Value: ch.value}, TTL: ch.ttl})
		}
	}
	err := kv.BatchPutTTL(ctx, puts)
	if err == nil {
		err = kv.BatchDelete(ctx, deletes)
	}
	if err != nil {
		return &client.OutcomeUnknown{Op: "batch", Cause: fmt.Errorf("a part was written before this error: %w", err)}
	}
	return nil
}
