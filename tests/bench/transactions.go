package main

import (
	"context"
	"fmt"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

// transactions is a cluster of its own that holds transactional keys.
type transactions struct {
	*flotilla
	scanAt    client.Timestamp
	writeOnly bool // for put and commit
}

func (t transactions) name() string { return "txn" }

func (t transactions) put(ctx context.Context, worker int, key, value []byte) error {
	return t.commit(ctx, worker, []client.Pair{{Key: key, Value: value}})
}

func (t transactions) commit(ctx context.Context, _ int, pairs []client.Pair) error {
	return t.client.UpdateWith(ctx, client.TxOptions{WriteOnly: t.writeOnly}, func(tx *client.Tx) error {
		for _, p := range pairs {
			if err := tx.Put(p.Key, p.Value); err != nil {
				return err
			}
		}
		return nil
	})
}

func (t transactions) get(ctx context.Context, worker int, key []byte) (value []byte, err error) {
	err = t.view(ctx, func(get reader) error {
		value, err = get(ctx, worker, key)
		return err
	})
	return value, err
}

func (t transactions) getLatest(ctx context.Context, _ int, key []byte) ([]byte, error) {
	value, found, err := t.client.Txn().GetLatest(ctx, key)
	if err == nil && !found {
		err = fmt.Errorf("%q is not there", key)
	}
	return value, err
}

func (t transactions) modify(ctx context.Context, _ int, key []byte, change modifier) error {
	return t.client.Update(ctx, func(tx *client.Tx) error {
		old, _, err := tx.Get(ctx, key)
		if err != nil {
			return err
		}
		next, err := change(old)
		if err != nil {
			return err
		}
		return tx.Put(key, next)
	})
}

// view lets many reads share a transaction, so that they are measured without its
// timestamp.
func (t transactions) view(ctx context.Context, read func(reader) error) error {
	return t.client.View(ctx, func(tx *client.Tx) error {
		return read(func(ctx context.Context, _ int, key []byte) ([]byte, error) {
			value, found, err := tx.Get(ctx, key)
			if err == nil && !found {
				err = fmt.Errorf("%q is not there", key)
			}
			return value, err
		})
	})
}

func (t transactions) scan(ctx context.Context, _ int, from []byte, limit int) (rows int, err error) {
	err = t.direct.call(ctx, mvcc.EncodeKey(from), func(store tikvpb.TikvClient, at *kvrpcpb.Context) (*errorpb.Error, error) {
		answer, err := store.KvScan(ctx, &kvrpcpb.ScanRequest{Context: at, StartKey: from, Limit: uint32(limit), Version: uint64(t.scanAt)})
		for _, p := range answer.GetPairs() {
			if p.Error != nil {
				return nil, fmt.Errorf("scan: %v", p.Error)
			}
		}
		rows = len(answer.GetPairs())
		return answer.GetRegionError(), err
	})
	return rows, err
}
