//go:build unix

package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "github.com/flotillakv/flotilla/proto/gatewaypb"
	"github.com/flotillakv/flotilla/tests/isolation"
	"github.com/flotillakv/flotilla/tests/isolation/workload"
)

// The gateway does not report when a transaction has started. So all values are lists, from which
// isolation.Lists infers the order without timestamps.
const (
	listGroups = 8
	groupSize  = 4
	groupTurn  = 30 // appends that are attempted before the next group becomes the hot one
)

func listGroup(n int) (prefix string, keys []string) {
	prefix = fmt.Sprintf("list/%d/", n%listGroups)
	for i := range groupSize {
		keys = append(keys, fmt.Sprint(prefix, i))
	}
	return prefix, keys
}

// batchKeys returns the keys that only batch n writes.
func batchKeys(n int) []string { return []string{spreadKey("batch", 2*n), spreadKey("batch", 2*n+1)} }

func getsOf(keys ...string) (ops []*pb.Operation) {
	for _, key := range keys {
		ops = append(ops, &pb.Operation{Op: pb.Operation_GET, Key: []byte(key)})
	}
	return ops
}

func putOf(key, value string) *pb.Operation {
	return &pb.Operation{Op: pb.Operation_PUT, Key: []byte(key), Value: []byte(value)}
}

// observed converts operations for the history. Without results, it leaves the gets out.
func observed(ops []*pb.Operation, results []*pb.Result) (all []isolation.Op) {
	for i, op := range ops {
		if op.Op == pb.Operation_PUT {
			all = append(all, isolation.Op{Kind: isolation.Append, Key: isolation.Bytes(op.Key), Value: isolation.Bytes(op.Value)})
		} else if results != nil {
			all = append(all, isolation.Op{Kind: isolation.Get, Key: isolation.Bytes(op.Key), Value: isolation.Bytes(results[i].GetValue())})
		}
	}
	return all
}

func outcomeOf(err error) isolation.Outcome {
	switch {
	case err == nil:
		return isolation.Committed
	case mayTakeEffect(err):
		return isolation.Unknown
	}
	return isolation.Failed
}

func (w *gatewayWorker) addTxn(began int64, outcome isolation.Outcome, ops []isolation.Op) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lists = append(w.lists, isolation.Txn{
		Client: w.id, Outcome: outcome, Serializable: true, Ops: ops, Began: time.Duration(began), Ended: time.Duration(w.registers.now()),
	})
}

// useLists writes a batch, or reads the hot group and then appends to it.
func (w *gatewayWorker) useLists() {
	prefix, keys := listGroup(int(w.appends.Load()) / groupTurn)
	var lists []*pb.Result
	var err error
	switch n := w.rand.IntN(3); {
	case n == 0 && !w.failing:
		w.writeBatch()
		return
	case n == 1:
		lists, err = w.scan(prefix, keys)
	default:
		lists, err = w.batch("batch of gets", getsOf(keys...))
	}
	if err == nil {
		w.rand.Shuffle(groupSize, func(i, j int) { keys[i], keys[j], lists[i], lists[j] = keys[j], keys[i], lists[j], lists[i] })
		w.appendIf(keys[:2], lists[:2], keys[2])
	}
}

// writeBatch writes new keys, because a batch has no conditions. It reads those of the batches before
// and after it: two that miss each other's keys are write skew.
func (w *gatewayWorker) writeBatch() {
	n := int(w.batches.Add(1))
	ops := getsOf(append(batchKeys(n-1), batchKeys(n+1)...)...)
	for _, key := range batchKeys(n) {
		ops = append(ops, putOf(key, w.unique()), getsOf(key)[0])
	}
	_, _ = w.batch("batch", ops) // the history has the outcome
}

func (w *gatewayWorker) batch(name string, ops []*pb.Operation) ([]*pb.Result, error) {
	began := w.registers.now()
	resp, err := w.kv.Batch(w.t.Context(), &pb.BatchRequest{Operations: ops})
	if all := observed(ops, resp.GetResults()); len(all) > 0 {
		w.addTxn(began, outcomeOf(err), all)
	}
	w.count(name, err)
	return resp.GetResults(), err
}

// scan reads a group in small pages, which count as one transaction. The pages after the first come
// from any gateway.
func (w *gatewayWorker) scan(prefix string, keys []string) (lists []*pb.Result, err error) {
	defer func() { w.count("scan", err) }()
	began, req := w.registers.now(), &pb.ScanRequest{Prefix: []byte(prefix), Limit: 1 + w.rand.Uint32N(2), Reverse: w.rand.IntN(2) == 0}
	var pairs []*pb.Pair
	for kv := w.kv; len(pairs) <= len(keys); kv = w.clients[w.rand.IntN(len(w.clients))] {
		page, err := kv.Scan(w.t.Context(), req)
		if err != nil {
			return nil, err
		}
		if pairs, req.PageToken = append(pairs, page.Pairs...), page.NextPageToken; req.PageToken == "" {
			break
		}
	}
	if req.Reverse {
		slices.Reverse(pairs)
	}
	for _, key := range keys {
		list := &pb.Result{}
		if len(pairs) > 0 && string(pairs[0].Key) == key {
			list.Value, list.Etag, pairs = pairs[0].Value, pairs[0].Etag, pairs[1:]
		}
		lists = append(lists, list)
	}
	if len(pairs) > 0 {
		w.t.Errorf("a scan of %s returns %s twice, out of order or out of range", prefix, pairs[0].Key)
	}
	w.addTxn(began, isolation.Committed, observed(getsOf(keys...), lists))
	return lists, nil
}

// appendIf appends to some of the keys if all still hold their lists, and reads another key. A
// condition that has held counts as a read.
func (w *gatewayWorker) appendIf(keys []string, lists []*pb.Result, other string) {
	w.appends.Add(1)
	req := &pb.TxnRequest{Success: getsOf(other), Failure: getsOf(keys...)}
	for i, key := range keys {
		req.Conditions = append(req.Conditions, w.unchanged(key, lists[i]))
		if i == 0 || w.rand.IntN(3) == 0 {
			req.Success = append(req.Success, putOf(key, strings.TrimPrefix(string(lists[i].Value)+","+w.unique(), ",")))
		}
	}
	began := w.registers.now()
	resp, err := w.kv.Txn(w.t.Context(), req)
	if err != nil || resp.Succeeded {
		w.addTxn(began, outcomeOf(err), append(observed(getsOf(keys...), lists), observed(req.Success, resp.GetResults())...))
		w.count("txn", err)
		return
	}
	if slices.EqualFunc(lists, resp.Results, func(a, b *pb.Result) bool { return bytes.Equal(a.Value, b.Value) }) {
		w.t.Errorf("the conditions on %v have failed, but the same transaction has read the values that they require", keys)
	}
	w.addTxn(began, isolation.Failed, observed(req.Success, nil))
	w.addTxn(began, isolation.Committed, observed(req.Failure, resp.Results))
	w.count("txn with a failed condition", nil)
}

func (w *gatewayWorker) unchanged(key string, list *pb.Result) *pb.Condition {
	c := &pb.Condition{Key: []byte(key), Test: &pb.Condition_Value{Value: list.Value}}
	if len(list.Value) == 0 {
		c.Test = &pb.Condition_Exists{Exists: false}
	} else if w.rand.IntN(2) == 0 {
		c.Test = &pb.Condition_Etag{Etag: list.Etag}
	}
	return c
}

// checkLists reads every key once more, and checks that the history is serializable.
func (w *gatewayWorker) checkLists() {
	var all []string
	for n := range listGroups {
		_, keys := listGroup(n)
		all = append(all, keys...)
	}
	for n := range int(w.batches.Load()) {
		all = append(all, batchKeys(n+1)...)
	}
	for keys := range slices.Chunk(all, listGroups*groupSize) {
		w.until(func() error {
			_, err := w.batch("batch of gets", getsOf(keys...))
			return err
		})
	}
	w.t.Logf("%d transactions", len(w.lists))
	found, skews := isolation.Lists(w.lists)
	if err := (workload.Report{Findings: found}).Err(); err != nil {
		w.t.Error(err)
	}
	if skews > 0 {
		w.t.Errorf("%d groups of transactions have write skew", skews)
	}
}
