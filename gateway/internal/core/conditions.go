package core

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/flotillakv/flotilla/internal/scanopts"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// comparesSnapshots reports whether a condition is an unchanged_since. Only those may have a range.
func comparesSnapshots(c *gatewaypb.Condition) bool {
	_, ok := c.GetTest().(*gatewaypb.Condition_UnchangedSince)
	return ok
}

// conditionKeys returns the keys of the conditions that have no range.
func conditionKeys(conditions []*gatewaypb.Condition) (keys [][]byte) {
	for _, c := range conditions {
		if c.Range == nil {
			keys = append(keys, c.Key)
		}
	}
	return keys
}

// allHold checks the conditions. It begins with those that need no scan, because they are cheaper.
func (r *reader) allHold(ctx context.Context, t target, conditions []*gatewaypb.Condition) (bool, error) {
	onKeys := slices.DeleteFunc(slices.Clone(conditions), comparesSnapshots)
	entries, err := r.read(ctx, conditionKeys(onKeys))
	if err != nil {
		return false, err
	}
	for i, c := range onKeys {
		if !holds(c, entries[i]) {
			return false, nil
		}
	}

	for _, c := range conditions {
		if !comparesSnapshots(c) {
			continue
		}
		if ok, err := r.isUnchanged(ctx, t, c); !ok {
			return false, err
		}
	}
	return true, nil
}

func holds(c *gatewaypb.Condition, e client.Entry) bool {
	switch test := c.Test.(type) {
	case *gatewaypb.Condition_Exists:
		return test.Exists == (e.Value != nil)
	case *gatewaypb.Condition_Etag:
		return matches(e.Value, test.Etag)
	case *gatewaypb.Condition_CommitTs:
		return uint64(e.Commit) == test.CommitTs
	}
	return e.Value != nil && bytes.Equal(e.Value, c.GetValue())
}

// isUnchanged compares the keys of a condition with those of an earlier snapshot. The transaction is
// serializable, so its commit fails if the keys change after this comparison.
//
// A key that was created and deleted in between goes unnoticed. That does no harm, because a program
// that read the range now would see what it saw then.
func (r *reader) isUnchanged(ctx context.Context, t target, c *gatewaypb.Condition) (bool, error) {
	since, err := r.call.past(ctx, t, c.GetUnchangedSince())
	if err != nil {
		return false, err
	}
	var keys keyRange
	if c.Range == nil {
		keys.start, keys.end = client.KeyRange(c.Key)
	} else if keys, err = rangeIn(c.Range); err != nil {
		return false, err
	}

	present, err := r.list(ctx, keys)
	if err != nil {
		return false, err
	}
	for _, e := range present {
		if e.Commit > since.at {
			return false, nil
		}
	}

	// Every present key was there at that time, so only a deleted key can make a difference.
	earlier, err := t.countAt(ctx, since.at, keys, len(present)+1)
	if errors.Is(err, errHistoryDeleted) {
		return false, nil
	}
	return err == nil && earlier == len(present), err
}

// errHistoryDeleted means that a range deletion of TiKV's protocol has removed keys together with
// their versions, so that an earlier snapshot may lack keys that it once had.
var errHistoryDeleted = errors.New("the range has been deleted with its history")

// countAt returns the number of keys that a range had at an earlier time, up to a limit.
func (t target) countAt(ctx context.Context, at client.Timestamp, keys keyRange, limit int) (n int, err error) {
	guarded := &scanopts.Options{OnPage: func(p scanopts.Page) error {
		if p.DeletedAt != 0 {
			return errHistoryDeleted
		}
		return nil
	}}

	err = t.kv.ViewAt(ctx, at, func(tx *client.Tx) error {
		// Stores report range deletions to Entries, but not to Range.
		for _, err := range tx.Entries(ctx, client.Scan{From: keys.start, To: keys.end, KeyOnly: true, Limit: limit, Internal: guarded}) {
			if err != nil {
				return err
			}
			n++
		}
		return nil
	})
	return n, err
}
