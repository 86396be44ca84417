package raw

import (
	"context"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// DeleteRange removes the keys in [start, end); an empty bound is unbounded. Both bounds
// must be in the region, so that the caller cannot mistake a partial deletion for a
// complete one. It is not atomic: readers may see a partly deleted range.
func (kv *KV) DeleteRange(ctx context.Context, ref region.Ref, cf string, start, end []byte) error {
	if err := checkFamily(cf); err != nil {
		return err
	}
	view, err := kv.View(ctx, ref)
	if err != nil {
		return err
	}
	r := view.snapshot.Region()
	view.Close()
	firstKey, endKey := start, end // latches have the keys as clients send them
	start, end = kv.stored(start), kv.stored(end)
	if err := request.CheckBegin(r, start, false); err != nil {
		return kv.asSent(err)
	}
	if !region.ContainsEnd(r, end) {
		return kv.asSent(&region.KeyNotInRegion{Key: end, Region: r})
	}
	from, to, empty := request.Clip(r, start, end)
	if empty {
		return nil
	}

	// A compare-and-swap that has read its key before the deletion must not write it back afterwards.
	guard, err := kv.latches.AcquireRange(ctx, firstKey, endKey)
	if err != nil {
		return err
	}
	change := &backend.Write{Ranges: []engine.Range{{CF: engine.Raw, From: from, To: to}}}
	return request.Write(ctx, kv.backend, kv.env, ref, change, guard)
}
