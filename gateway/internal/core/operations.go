package core

import (
	"context"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

func isWrite(op *gatewaypb.Operation) bool { return op.Op != gatewaypb.Operation_GET }

// haveWritten reports whether operations have written a key, given their results.
func haveWritten(ops []*gatewaypb.Operation, results []*gatewaypb.Result) bool {
	for i, result := range results {
		if isWrite(ops[i]) && (!isRangeDeletion(ops[i]) || result.Deleted > 0) {
			return true
		}
	}
	return false
}

// evaluate returns the results of operations. Their writes stay in the source's buffer.
func (r *reader) evaluate(ctx context.Context, ops []*gatewaypb.Operation) ([]*gatewaypb.Result, error) {
	results, err := r.readAhead(ctx, ops)
	if err != nil {
		return nil, err
	}

	for i, op := range ops {
		if results[i] != nil {
			continue
		}
		if results[i], err = r.apply(ctx, op); err != nil {
			return nil, err
		}
	}
	return results, nil
}

// firstGets returns the gets that follow no write of their key, and no deletion of a range.
func firstGets(ops []*gatewaypb.Operation) (keys [][]byte, indexes []int) {
	written := map[string]bool{}
	for i, op := range ops {
		if isRangeDeletion(op) {
			break
		}
		if isWrite(op) {
			written[string(op.Key)] = true
		} else if !written[string(op.Key)] {
			keys, indexes = append(keys, op.Key), append(indexes, i)
		}
	}
	return keys, indexes
}

// readAhead serves the first gets in groups. The other results are nil.
func (r *reader) readAhead(ctx context.Context, ops []*gatewaypb.Operation) ([]*gatewaypb.Result, error) {
	keys, indexes := firstGets(ops)
	entries, err := r.read(ctx, keys)
	results := make([]*gatewaypb.Result, len(ops))
	for i, e := range entries {
		results[indexes[i]] = resultOf(e)
	}
	return results, err
}

func (r *reader) apply(ctx context.Context, op *gatewaypb.Operation) (*gatewaypb.Result, error) {
	switch op.Op {
	case gatewaypb.Operation_PUT:
		return &gatewaypb.Result{Etag: etagOf(op.Value)}, put(op.Key, op.Value, op.TtlSeconds).addTo(r.from)
	case gatewaypb.Operation_DELETE:
		return &gatewaypb.Result{}, r.from.Delete(op.Key)
	case gatewaypb.Operation_DELETE_RANGE:
		return r.deleteRange(ctx, op.Range)
	case gatewaypb.Operation_INCREMENT:
		if err := increment(ctx, r.from, op); err != nil {
			return nil, err
		}
	}

	e, _, err := r.from.GetEntry(ctx, op.Key)
	if err != nil {
		return nil, err
	}
	return resultOf(e), r.count(len(e.Value))
}

func resultOf(e client.Entry) *gatewaypb.Result {
	if e.Value == nil {
		return &gatewaypb.Result{}
	}

	result := &gatewaypb.Result{Found: true, Value: e.Value, Etag: etagOf(e.Value), CommitTs: uint64(e.Commit)}
	result.TtlSeconds, result.Deadline = describeDeadline(e.Deadline)
	return result
}
