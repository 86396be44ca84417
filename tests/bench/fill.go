package main

import (
	"context"
	"math/rand/v2"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/measure"
)

// A bulkWriter is a side that can put many keys in one request.
type bulkWriter interface {
	side
	putAll(ctx context.Context, worker int, pairs []client.Pair) error
}

// bulkKeys is the number of keys of such a request. It is etcd's limit for a Txn.
const bulkKeys = 128

// fillInBulk writes every key once. The requests have neighbouring keys, and come in random order.
func (l load) fillInBulk(ctx context.Context, s bulkWriter) error {
	requests := rand.New(rand.NewPCG(1, 1)).Perm((l.keys + bulkKeys - 1) / bulkKeys)
	workers := make([]*worker, 16)
	for i := range workers {
		workers[i] = newWorker(i)
	}
	return measure.Each(workers, func(w *worker) error {
		for i := w.id; i < len(requests); i += len(workers) {
			var pairs []client.Pair
			for k := requests[i] * bulkKeys; k < l.keys && len(pairs) < bulkKeys; k++ {
				pairs = append(pairs, client.Pair{Key: key(l.first + k), Value: value(l.valueSize, l.first+k, 0, w.rand)})
			}
			if err := s.putAll(ctx, w.id, pairs); err != nil {
				return err
			}
		}
		return nil
	})
}

func (f *flotilla) putAll(ctx context.Context, _ int, pairs []client.Pair) error {
	return f.client.BatchPut(ctx, pairs, 0)
}

func (t transactions) putAll(ctx context.Context, worker int, pairs []client.Pair) error {
	return t.commit(ctx, worker, pairs)
}

func (e *etcd) putAll(ctx context.Context, worker int, pairs []client.Pair) error {
	var puts []clientv3.Op
	for _, p := range pairs {
		puts = append(puts, clientv3.OpPut(string(p.Key), string(p.Value)))
	}
	_, err := e.at(worker).Txn(ctx).Then(puts...).Commit()
	return err
}
