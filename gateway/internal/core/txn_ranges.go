package core

import (
	"context"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// rangeKeyOverhead is the memory that a key of a range takes until the commit, besides its bytes.
const rangeKeyOverhead = 96

func isRangeDeletion(op *gatewaypb.Operation) bool {
	return op.GetOp() == gatewaypb.Operation_DELETE_RANGE
}

func rangeIn(r *gatewaypb.Range) (keyRange, error) {
	return rangeOf(r.GetPrefix(), r.GetStart(), r.GetEnd())
}

func rangeBytes(r *gatewaypb.Range) int {
	return len(r.GetPrefix()) + len(r.GetStart()) + len(r.GetEnd())
}

// list returns the entries of a range without their values.
func (r *reader) list(ctx context.Context, keys keyRange) (entries []client.Entry, _ error) {
	if r.rangeKeys == nil {
		r.rangeKeys = map[string]bool{}
	}
	for e, err := range r.tx.Entries(ctx, client.Scan{From: keys.start, To: keys.end, KeyOnly: true}) {
		if err != nil {
			return nil, err
		}

		r.rangeKeys[string(e.Key)] = true
		if len(r.rangeKeys) > MaxRangeKeys {
			return nil, TooLarge("the request's ranges exceed the limit of %d keys: use narrower ranges", MaxRangeKeys)
		}
		if err := r.count(len(e.Key) + rangeKeyOverhead); err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// deleteRange does the work of client.Tx.DeleteRange, whose keys the call's memory would not count.
func (r *reader) deleteRange(ctx context.Context, in *gatewaypb.Range) (*gatewaypb.Result, error) {
	keys, err := rangeIn(in)
	if err != nil {
		return nil, err
	}
	entries, err := r.list(ctx, keys)
	if err != nil {
		return nil, err
	}

	for _, e := range entries {
		if err := r.tx.Delete(e.Key); err != nil {
			return nil, err
		}
	}
	return &gatewaypb.Result{Deleted: uint64(len(entries))}, nil
}
