package catalog

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// Recoveries remembers when keyspaces, and the keys outside them, may have lost writes in a recovery.
//
// The times are stored beside the catalog. A scheduler that replaces a lost one cannot change the
// catalog until the regions have leaders, which may need the recovery first.
type Recoveries struct {
	kv    storage.KV
	times atomic.Pointer[recoveryTimes]
}

// recoveryTimes has the timestamps of the latest recoveries.
type recoveryTimes struct {
	All  uint64            `json:"all,omitempty"`   // of a recovery while the catalog was unknown
	ByID map[uint32]uint64 `json:"by_id,omitempty"` // of the etcd keyspaces

	// Others is like ByID for the other keyspaces. Release 0.5.0 takes every keyspace in ByID for one of
	// etcd's API, and offers to rebuild it, which would delete its keys.
	Others map[uint32]uint64 `json:"others,omitempty"`

	// Plain is the time for the keys that clients without a keyspace can read.
	Plain uint64 `json:"plain,omitempty"`
}

// LoadRecoveries reads the stored times for a term.
func LoadRecoveries(ctx context.Context, kv storage.KV) (*Recoveries, error) {
	item, err := kv.Get(ctx, storage.RecoveriesPath)
	if err != nil {
		return nil, err
	}

	var times recoveryTimes
	if item != nil {
		if err := json.Unmarshal(item.Value, &times); err != nil {
			return nil, fmt.Errorf("read %s: %w", storage.RecoveriesPath, err)
		}
	}

	r := &Recoveries{kv: kv}
	r.times.Store(&times)
	return r, nil
}

// Record stores that regions are recovered after the timestamp now. x is nil if the catalog is
// unknown. Only one call may run at a time.
func (r *Recoveries) Record(ctx context.Context, x *keyspace.Index, regions []*metapb.Region, now uint64) error {
	if len(regions) == 0 {
		return nil
	}

	next := r.times.Load().after(x, regions, now)
	value, _ := json.Marshal(next) // no field can fail
	if _, err := r.kv.Commit(ctx, storage.Txn{Then: []storage.Op{storage.Put(storage.RecoveriesPath, value)}}); err != nil {
		return err
	}
	r.times.Store(next)
	return nil
}

// after returns the times with one more recovery, and without the keyspaces that are gone.
func (t *recoveryTimes) after(x *keyspace.Index, regions []*metapb.Region, now uint64) *recoveryTimes {
	if x == nil {
		return &recoveryTimes{All: now}
	}

	affects := func(keys keyspace.Range) bool {
		bounds := keyspace.Range{Start: x.Bound(keys.Start), End: x.Bound(keys.End)}
		return slices.ContainsFunc(regions, func(r *metapb.Region) bool {
			return bounds.Overlaps(keyspace.Range{Start: r.StartKey, End: r.EndKey})
		})
	}

	next := &recoveryTimes{All: t.All, Plain: t.Plain, ByID: make(map[uint32]uint64), Others: make(map[uint32]uint64)}
	if slices.ContainsFunc(plainRanges(x.Catalog), affects) {
		next.Plain = now
	}
	for _, k := range x.Keyspaces {
		keys := keyspace.PrefixRange(k.Prefix)
		if k.V2() {
			keys = keyspace.Txn.Range(k.ID) // raw keys have no history
		}

		times := next.Others
		if k.Etcd() {
			times = next.ByID
		}
		if affects(keys) {
			times[k.ID] = now
		} else if earlier := t.of(k.ID); earlier != 0 {
			times[k.ID] = earlier
		}
	}
	return next
}

func (t *recoveryTimes) of(id uint32) uint64 { return max(t.ByID[id], t.Others[id]) }

// plainRanges returns the keys that are not reserved for the keyspaces of API V2.
func plainRanges(c *keyspace.Catalog) []keyspace.Range {
	if c.Reservation != keyspace.Reserved {
		return []keyspace.Range{{}}
	}
	raw, txn := keyspace.Raw.Reserved(), keyspace.Txn.Reserved()
	return []keyspace.Range{{End: raw.Start}, {Start: raw.End, End: txn.Start}, {Start: txn.End}}
}

// Latest returns the timestamp of the last recovery of any keys that have a history, or 0.
func (r *Recoveries) Latest() uint64 {
	t := r.times.Load()
	latest := max(t.All, t.Plain)
	for _, times := range [...]map[uint32]uint64{t.ByID, t.Others} {
		for _, at := range times {
			latest = max(latest, at)
		}
	}
	return latest
}

// AddTo returns a catalog that has the fields HistoryFrom and RecoveredAt. It does not change c.
func (r *Recoveries) AddTo(c *keyspace.Catalog) *keyspace.Catalog {
	promoted := c.Standby.Promoted
	if r.Latest() == 0 && promoted == 0 {
		return c
	}

	t := r.times.Load()
	c = c.Clone()
	c.HistoryFrom = max(t.All, t.Plain, promoted)
	for i := range c.Keyspaces {
		k := &c.Keyspaces[i]
		k.HistoryFrom = t.of(k.ID)
		if k.CreatedAt <= base.Time(t.All).Unix() {
			k.HistoryFrom = max(k.HistoryFrom, t.All)
		}
		if k.Etcd() {
			k.RecoveredAt = k.HistoryFrom
		}
		k.HistoryFrom = max(k.HistoryFrom, promoted) // a promotion has restarted the histories itself
	}
	return c
}
