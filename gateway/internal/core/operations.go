package core

import (
	"context"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// readGroup is the most keys that one request to the stores reads. Their values are in memory before
// they can be counted.
const readGroup = 32

// reader reads the values for one attempt at a batch or transaction, within MaxRead.
type reader struct {
	call  *Call
	from  source
	bytes int
}

func (r *reader) count(value []byte) error {
	if r.bytes += len(value); r.bytes > MaxRead {
		return TooLarge("the values that the request reads exceed the limit of %d MiB: read fewer keys, or scan them", MaxRead>>20)
	}
	return r.call.hold(r.bytes)
}

// read returns the entries of keys. It begins with a few, in case the values are large.
func (r *reader) read(ctx context.Context, keys [][]byte) (entries []client.Entry, err error) {
	for n := 4; len(keys) > 0; n = min(2*n, readGroup) {
		group, err := r.from.BatchGetEntries(ctx, keys[:min(n, len(keys))])
		if err != nil {
			return nil, err
		}
		for _, e := range group {
			if err := r.count(e.Value); err != nil {
				return nil, err
			}
		}
		entries, keys = append(entries, group...), keys[len(group):]
	}
	return entries, nil
}

func isWrite(op *gatewaypb.Operation) bool { return op.Op != gatewaypb.Operation_GET }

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

// readAhead serves in groups the gets that follow no write of their key. The other results are nil.
func (r *reader) readAhead(ctx context.Context, ops []*gatewaypb.Operation) ([]*gatewaypb.Result, error) {
	written := map[string]bool{}
	var keys [][]byte
	var indexes []int
	for i, op := range ops {
		if isWrite(op) {
			written[string(op.Key)] = true
		} else if !written[string(op.Key)] {
			keys, indexes = append(keys, op.Key), append(indexes, i)
		}
	}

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
	case gatewaypb.Operation_INCREMENT:
		if err := increment(ctx, r.from, op); err != nil {
			return nil, err
		}
	}

	e, _, err := r.from.GetEntry(ctx, op.Key)
	if err != nil {
		return nil, err
	}
	return resultOf(e), r.count(e.Value)
}

func resultOf(e client.Entry) *gatewaypb.Result {
	if e.Value == nil {
		return &gatewaypb.Result{}
	}

	result := &gatewaypb.Result{Found: true, Value: e.Value, Etag: etagOf(e.Value)}
	result.TtlSeconds, result.Deadline = describeDeadline(e.Deadline)
	return result
}
