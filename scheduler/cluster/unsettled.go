package cluster

import (
	"bytes"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
)

// SettledWithin is how long the reports of an election or a split may be incomplete.
const SettledWithin = 10 * time.Second

// A new leader does not know the logs of its followers, and reports each as pending until it has
// answered. Operators wait for that answer, but it does not mean that the follower is behind.
type unconfirmed struct {
	store uint64
	since time.Time
}

// Unconfirmed returns since when a pending peer has not caught up with a new leader, if no earlier
// leader found it behind. For any other peer it returns the zero time.
func (r *Region) Unconfirmed(p *metapb.Peer) time.Time {
	for _, u := range r.unconfirmed {
		if u.store == p.StoreId {
			return u.since
		}
	}
	return time.Time{}
}

// noteUnconfirmed compares the pending peers of a new report with the previous report, if any.
func (r *Region) noteUnconfirmed(old *Region) {
	if old == nil {
		old = &Region{Seen: r.Seen} // a split has made it
	}
	// The first report of a region that was only loaded may come from a leader of long standing.
	elected := !old.Seen.IsZero() && (old.Term != r.Term || old.Leader.GetId() != r.Leader.GetId())
	for _, p := range r.PendingPeers {
		switch since := old.Unconfirmed(p); {
		case old.Pending(p) && !since.IsZero():
			r.unconfirmed = append(r.unconfirmed, unconfirmed{p.StoreId, since})
		case !old.Pending(p) && elected:
			r.unconfirmed = append(r.unconfirmed, unconfirmed{p.StoreId, r.Seen})
		}
	}
}

// A Split is the range of a region that one of its parts has replaced. A part's heartbeat may
// overtake the report of the whole split, and leaves a gap until the other parts are known.
type Split struct {
	StartKey, EndKey []byte
	At               time.Time
}

// maxSplitsKept limits View.Splits.
const maxSplitsKept = 1024

// noteSplit records the range of a region that r has replaced, if r holds only a part of it.
// REQUIRES: c.mu.
func (c *Cluster) noteSplit(was, r *Region) {
	if was == nil || r.covers(was) {
		return
	}
	kept := c.splits
	for len(kept) >= maxSplitsKept || len(kept) > 0 && r.Seen.Sub(kept[0].At) >= SettledWithin {
		kept = kept[1:]
	}
	c.splits = append(slices.Clip(kept), Split{was.Meta.StartKey, was.Meta.EndKey, r.Seen}) // views share the old list
}

// covers reports whether r holds all keys of o.
func (r *Region) covers(o *Region) bool {
	return bytes.Compare(r.Meta.StartKey, o.Meta.StartKey) <= 0 &&
		(len(r.Meta.EndKey) == 0 || o.endsBefore(r.Meta.EndKey))
}
