package coordinator

import (
	"bytes"
	"iter"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
)

// AskSplits creates an operator for every region of a view that has keys inside. The keys must
// ascend. A later call retries a busy region, but not one whose store has rejected an operator that
// began at or after since. It reports whether a split is still pending.
func (c *Coordinator) AskSplits(v *cluster.View, keys [][]byte, since time.Time) (pending bool) {
	for r, inside := range unsplit(v, keys) {
		if r == nil {
			pending = true
		} else if c.rejection(r, since) == "" {
			// An error means that the region has an operator or no leader, or has split since the view.
			_, _ = c.Split(r.ID(), pdpb.CheckPolicy_USEKEY, inside)
			pending = true
		}
	}
	return pending
}

// SplitRejection returns why a store has rejected the split at one of the ascending keys since a
// time, or "" if none has.
func (c *Coordinator) SplitRejection(v *cluster.View, keys [][]byte, since time.Time) string {
	for r := range unsplit(v, keys) {
		if r == nil {
			continue
		}
		if why := c.rejection(r, since); why != "" {
			return why
		}
	}
	return ""
}

func (c *Coordinator) rejection(r *cluster.Region, since time.Time) string {
	if last, err := c.Find(r.ID()); err == nil && last.Status == operator.Failed && !last.Began.Before(since) {
		return last.End
	}
	return ""
}

// unsplit yields the regions that have some of the ascending keys inside, each with those keys. It
// yields nil for a key that no known region holds.
func unsplit(v *cluster.View, keys [][]byte) iter.Seq2[*cluster.Region, [][]byte] {
	return func(yield func(*cluster.Region, [][]byte) bool) {
		for at, end := 0, 0; at < len(keys); at = end {
			r := v.RegionAt(keys[at])
			end = at + 1
			for r != nil && end < len(keys) && (len(r.Meta.EndKey) == 0 || bytes.Compare(keys[end], r.Meta.EndKey) < 0) {
				end++
			}
			if r != nil && bytes.Equal(keys[at], r.Meta.StartKey) {
				at++
			}
			if at < end && !yield(r, keys[at:end:end]) {
				return
			}
		}
	}
}
