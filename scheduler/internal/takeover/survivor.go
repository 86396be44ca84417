package takeover

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// A member that continues without a majority has settings of its own, but may have missed the latest
// changes. So it has the stores register again, and takes their copy only if that is newer.

// survival is the part of a record that only such a member has.
type survival struct {
	SettingsRevision int64 `json:"settings_revision"` // of storage.SettingsPath when the recovery began
}

// AfterLostMajority returns the writes that begin a takeover in the database of a surviving member.
func AfterLostMajority(ctx context.Context, kv storage.KV) ([]storage.Op, error) {
	if begun, err := kv.Get(ctx, storage.TakeoverPath); begun != nil || err != nil {
		return nil, err
	}

	stored, err := settingsRevision(ctx, kv)
	if err != nil {
		return nil, err
	}
	// Each change of the settings is stored with an event, and the revision of a copy is its time.
	// So a copy that is later than the newest event has all the changes that this member knows.
	known, err := newestEventTime(ctx, kv)
	if err != nil {
		return nil, err
	}

	text, err := json.Marshal(record{Revision: known, Survival: &survival{SettingsRevision: stored}})
	return []storage.Op{storage.Put(storage.TakeoverPath, text)}, err
}

func settingsRevision(ctx context.Context, kv storage.KV) (int64, error) {
	item, err := kv.Get(ctx, storage.SettingsPath)
	if item == nil {
		return 0, err
	}
	return item.Revision, nil
}

// newestEventTime returns Unix milliseconds, or 0 if there is no valid event.
func newestEventTime(ctx context.Context, kv storage.KV) (millis uint64, err error) {
	err = storage.Scan(ctx, kv, storage.EventPrefix, func(item storage.Item) error {
		var event admin.Event
		if json.Unmarshal(item.Value, &event) == nil {
			millis = uint64(max(event.Time.UnixMilli(), 0))
		}
		return nil
	})
	return millis, err
}

// AwaitsFirstStore reports whether no store has registered again yet. It does not block.
func (o *Takeover) AwaitsFirstStore() bool { return o.heardNone.Load() && o.Unconfirmed() != "" }

// AwaitsRegistration reports whether a store must register again, although the database lists it.
func (o *Takeover) AwaitsRegistration(store uint64) bool {
	if o.Unconfirmed() == "" {
		return false
	}
	s, err := o.Cluster.Store(store)

	o.mu.Lock()
	defer o.mu.Unlock()
	return err == nil && o.unheard(s)
}

// unheard reports whether a surviving member lacks a store's copy. REQUIRES: o.mu.
func (o *Takeover) unheard(s *cluster.Store) bool {
	return o.record.Survival != nil && !s.Removed() && !slices.Contains(o.heard, s.Meta.Id)
}

// ownAreOutdated reports whether the copy replaces this member's settings. After a change during the
// takeover, the copy only adds to them. REQUIRES: o.mu.
func (o *Takeover) ownAreOutdated(ctx context.Context) (bool, error) {
	if o.record.Survival == nil {
		return false, nil
	}
	stored, err := settingsRevision(ctx, o.KV)
	return stored == o.record.Survival.SettingsRevision, err
}
