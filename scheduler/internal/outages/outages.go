package outages

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// maxOutages limits the record. Beyond it the oldest two are joined, so none is forgotten.
const maxOutages = 64

// Record adds the outage that ends with a new term. window is how far the bound of timestamps is
// written ahead of the clock.
//
// REQUIRES: the term has not raised the bound yet, which would hide the outage.
func Record(ctx context.Context, kv storage.KV, now time.Time, window time.Duration) error {
	// Without this key, every watch from before the term gets a reset anyway.
	watched, err := kv.Get(ctx, storage.FeedsSincePath)
	if err != nil || watched == nil {
		return err
	}
	stored, err := storage.OpenBound(ctx, kv, storage.TimestampPath)
	if err != nil {
		return err
	}

	bound := int64(stored.Value())
	outage := &schedulerpb.Outage{
		After:  base.ComposeTS(max(bound-window.Milliseconds(), 0), 0),
		Bound:  base.ComposeTS(bound, 0),
		Before: base.ComposeTS(max(bound, now.UnixMilli()), 0),
	}
	_, err = update(ctx, kv, func(all *schedulerpb.Outages) { add(all, outage) })
	return err
}

// Sync applies a store's report, and returns the outages that remain.
func Sync(ctx context.Context, kv storage.KV, report *schedulerpb.SyncOutagesRequest) (*schedulerpb.Outages, error) {
	return update(ctx, kv, func(all *schedulerpb.Outages) { shorten(all, report) })
}

func add(all *schedulerpb.Outages, outage *schedulerpb.Outage) {
	all.List = append(all.List, outage)
	if len(all.List) > maxOutages {
		first, second := all.List[0], all.List[1]
		first.After, first.Before = min(first.After, second.After), max(first.Before, second.Before)
		all.List = slices.Delete(all.List, 1, 2)
	}
}

// shorten counts only the runs that began below an outage's bound. Any other run began after the
// outage, or belongs to the lost history.
func shorten(all *schedulerpb.Outages, report *schedulerpb.SyncOutagesRequest) {
	for _, o := range all.List {
		if run := report.Previous; run != nil && run.Since < o.Bound {
			o.After = max(o.After, min(run.Until, o.Bound))
		}
	}

	all.List = slices.DeleteFunc(all.List, func(o *schedulerpb.Outage) bool {
		stillRuns := report.RunningSince != 0 && report.RunningSince < o.Bound
		return stillRuns || o.After >= o.Before
	})
}

// update changes the stored outages atomically, and writes only if they differ.
func update(ctx context.Context, kv storage.KV, change func(*schedulerpb.Outages)) (*schedulerpb.Outages, error) {
	for {
		stored, revision, err := load(ctx, kv)
		if err != nil {
			return nil, err
		}
		changed := proto.CloneOf(stored)
		change(changed)
		if proto.Equal(changed, stored) {
			return stored, nil
		}

		value, err := proto.Marshal(changed)
		if err != nil {
			return nil, err
		}
		_, err = kv.Commit(ctx, storage.Txn{
			If:   []storage.Cond{{Key: storage.OutagesPath, Revision: revision}},
			Then: []storage.Op{storage.Put(storage.OutagesPath, value)},
		})
		if !errors.Is(err, storage.ErrConflict) {
			return changed, err
		}
	}
}

func load(ctx context.Context, kv storage.KV) (_ *schedulerpb.Outages, revision int64, _ error) {
	all := new(schedulerpb.Outages)
	item, err := kv.Get(ctx, storage.OutagesPath)
	if err != nil || item == nil {
		return all, 0, err
	}
	if err := proto.Unmarshal(item.Value, all); err != nil {
		return nil, 0, &storage.Corrupt{Key: item.Key, What: err.Error()}
	}
	return all, item.Revision, nil
}
