package raw

import (
	"bytes"
	"context"
	"slices"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// WriteMissing is like Write, but leaves out the entries whose keys exist. It takes no latches, so the
// caller must keep other writers of these keys away from this store. Those on other stores are
// excluded by the term.
func (kv *KV) WriteMissing(ctx context.Context, ref region.Ref, w Write) error {
	if err := checkFamily(w.CF); err != nil {
		return err
	}
	if err := checkEntries(kv.limits, w.Entries); err != nil {
		return err
	}

	view, err := kv.View(ctx, ref)
	if err != nil {
		return err
	}
	missing, err := view.missing(w.Entries)
	change, memory := &backend.Write{Term: view.snapshot.Term()}, new(request.Slab)
	view.Close()
	if err != nil || len(missing) == 0 {
		return err
	}

	for i := range missing {
		kv.stage(&change.Batch, memory, &missing[i], view.clock)
	}
	return request.Write(ctx, kv.backend, kv.env, ref, change, nil)
}

// missing returns the entries whose keys do not exist. Usually their whole range is empty, which one
// seek shows.
func (v *View) missing(entries []Entry) (missing []Entry, _ error) {
	if len(entries) == 0 {
		return nil, nil
	}

	byKey := func(a, b Entry) int { return bytes.Compare(a.Key, b.Key) }
	bounds := Scan{Start: slices.MinFunc(entries, byKey).Key, End: base.NextKey(slices.MaxFunc(entries, byKey).Key)}
	empty := true
	err := v.eachRow(&bounds, func(_, _ []byte, _ uint64) (more bool, _ error) {
		empty = false
		return false, nil
	})
	if err != nil || empty {
		return entries, err
	}

	for _, e := range entries {
		_, _, found, err := v.get("", e.Key)
		if err != nil {
			return nil, err
		}
		if !found {
			missing = append(missing, e)
		}
	}
	return missing, nil
}
