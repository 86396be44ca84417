package surrealdb

import (
	"context"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
)

// raw makes raw requests, and ends the test if one fails. Only a scan may span regions.
type raw struct {
	t   *testing.T
	ctx context.Context
	*client
}

func send[R response](c raw, key string, request func(*region) (R, error)) R {
	c.t.Helper()
	answer, err := at(c.ctx, c.client, key, request)
	check(c.t, refusal(answer, err))
	if text, has := any(answer).(interface{ GetError() string }); has && text.GetError() != "" {
		c.t.Fatal(text.GetError())
	}
	return answer
}

func pairsOf(found []*kvrpcpb.KvPair) (pairs []pair) {
	for _, p := range found {
		pairs = append(pairs, pair{string(p.Key), string(p.Value)})
	}
	return pairs
}

func (c raw) put(p pair, ttl uint64) {
	send(c, p.key, func(r *region) (*kvrpcpb.RawPutResponse, error) {
		return r.RawPut(c.ctx, &kvrpcpb.RawPutRequest{Context: r.context, Key: []byte(p.key), Value: []byte(p.value), Ttl: ttl})
	})
}

// get returns one pair or none.
func (c raw) get(key string) []pair {
	answer := send(c, key, func(r *region) (*kvrpcpb.RawGetResponse, error) {
		return r.RawGet(c.ctx, &kvrpcpb.RawGetRequest{Context: r.context, Key: []byte(key)})
	})
	if answer.NotFound {
		return nil
	}
	return []pair{{key, string(answer.Value)}}
}

func (c raw) delete(key string) {
	send(c, key, func(r *region) (*kvrpcpb.RawDeleteResponse, error) {
		return r.RawDelete(c.ctx, &kvrpcpb.RawDeleteRequest{Context: r.context, Key: []byte(key)})
	})
}

func (c raw) batchPut(ttls []uint64, pairs ...pair) {
	send(c, pairs[0].key, func(r *region) (*kvrpcpb.RawBatchPutResponse, error) {
		req := &kvrpcpb.RawBatchPutRequest{Context: r.context, Ttls: ttls}
		for _, p := range pairs {
			req.Pairs = append(req.Pairs, &kvrpcpb.KvPair{Key: []byte(p.key), Value: []byte(p.value)})
		}
		return r.RawBatchPut(c.ctx, req)
	})
}

func (c raw) batchGet(keys ...string) []pair {
	return pairsOf(send(c, keys[0], func(r *region) (*kvrpcpb.RawBatchGetResponse, error) {
		req := &kvrpcpb.RawBatchGetRequest{Context: r.context}
		for _, key := range keys {
			req.Keys = append(req.Keys, []byte(key))
		}
		return r.RawBatchGet(c.ctx, req)
	}).Pairs)
}

func (c raw) scan(s span, limit int) []pair {
	c.t.Helper()
	pairs, err := c.tryScan(s, limit)
	check(c.t, err)
	return pairs
}

// tryScan asks one region after the other, each with the upper bound of the whole span. Like
// client-rust, it begins again at the empty key after a region without an end.
func (c raw) tryScan(s span, limit int) (pairs []pair, _ error) {
	for next := ""; s.start < s.end && len(pairs) < limit; s.start = next {
		answer, err := at(c.ctx, c.client, s.start, func(r *region) (*kvrpcpb.RawScanResponse, error) {
			next = r.end
			return r.RawScan(c.ctx, &kvrpcpb.RawScanRequest{
				Context: r.context, StartKey: []byte(s.start), EndKey: []byte(s.end), Limit: uint32(limit - len(pairs)),
			})
		})
		if err != nil {
			return nil, err
		}
		pairs = append(pairs, pairsOf(answer.Kvs)...)
	}
	return pairs, nil
}

func (c raw) batchScan(limit uint32, spans ...span) []pair {
	return pairsOf(send(c, spans[0].start, func(r *region) (*kvrpcpb.RawBatchScanResponse, error) {
		req := &kvrpcpb.RawBatchScanRequest{Context: r.context, EachLimit: limit}
		for _, s := range spans {
			req.Ranges = append(req.Ranges, &kvrpcpb.KeyRange{StartKey: []byte(s.start), EndKey: []byte(s.end)})
		}
		return r.RawBatchScan(c.ctx, req)
	}).Kvs)
}

func (c raw) deleteRange(s span) {
	send(c, s.start, func(r *region) (*kvrpcpb.RawDeleteRangeResponse, error) {
		return r.RawDeleteRange(c.ctx, &kvrpcpb.RawDeleteRangeRequest{Context: r.context, StartKey: []byte(s.start), EndKey: []byte(s.end)})
	})
}
