package takeover

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// How a scheduler that replaces a lost one gets its settings back:
//
//  1. It starts with unconfirmed settings. It replaces lost replicas, but lowers no region's number
//     of replicas, neither balances nor merges, and does not advance the safe points.
//  2. Each store registers with its copy, and the scheduler stores the newest.
//  3. When the reported regions cover all keys, it knows all stores with replicas. It waits for
//     them to register, but at most for the time after which a store counts as down.
//  4. It adopts the copy. What an administrator has set since the start stays.
//  5. That confirms the settings, unless its own configuration would delete replicas or versions
//     that the lost scheduler kept. Then, or without a copy, an administrator confirms them.
//
// Only then do the stores get new copies, so a second loss meanwhile costs nothing more.

// checkEvery is the time between two checks of unconfirmed settings.
const checkEvery = 200 * time.Millisecond

// record is stored from the recovery until the settings are confirmed.
type record struct {
	Revision uint64     `json:"revision,omitempty"`
	Copy     *decisions `json:"copy,omitempty"` // the newest that a store has offered
	Adopted  bool       `json:"adopted,omitempty"`
	Survival *survival  `json:"survival,omitempty"` // nil if the database is new
}

// Options connects the package to one term.
type Options struct {
	KV          storage.KV // guarded by the term's leader key
	Cluster     *cluster.Cluster
	Coordinator *coordinator.Coordinator
	GC          *gc.Collector

	Config settings.Config // of this member

	// GCLife returns how long versions stay with the given changes in force, or safepoint.Forever if
	// no round runs by the clock.
	GCLife func(*settings.Changes) time.Duration

	// Send sends a response to the store of its target peer. It must not block.
	Send func(*pdpb.RegionHeartbeatResponse)

	Clock  env.Env // measures the wait for stores
	Env    env.Env
	Logger *slog.Logger
}

// Takeover is the part of those steps that one term takes.
type Takeover struct {
	Options

	why       atomic.Pointer[string] // the settings are not confirmed; nil once they are
	heardNone atomic.Bool            // a surviving member has no store in heard

	mu      sync.Mutex // held during writes
	record  record
	covered time.Time // since when the regions have covered all keys
	asks    bool      // only an administrator can confirm the settings
	heard   []uint64  // the stores that have registered again with a surviving member
}

// Open loads the record, and restricts the term if there is one.
func Open(ctx context.Context, options Options) (*Takeover, error) {
	o := &Takeover{Options: options}
	item, err := o.KV.Get(ctx, storage.TakeoverPath)
	if err != nil || item == nil {
		return o, err
	}
	if err := json.Unmarshal(item.Value, &o.record); err != nil {
		return nil, &storage.Corrupt{Key: item.Key, What: err.Error()}
	}
	o.heardNone.Store(o.record.Survival != nil)
	o.restrict(awaitsRegions)
	return o, nil
}

const (
	awaitsRegions = phrase.AdoptsSettings + " the stores' copy once all regions have reported"
	awaitsStores  = phrase.AdoptsSettings + " the stores' copy once the other stores have registered or count as down"
	noCopy        = "no store has a copy of them: check flotilla config show, then run flotilla config confirm"
)

// Unconfirmed returns why the settings are not confirmed, or "" if they are. It does not block.
func (o *Takeover) Unconfirmed() string {
	if why := o.why.Load(); why != nil {
		return *why
	}
	return ""
}

func (o *Takeover) restrict(why string) {
	if o.why.Swap(&why) == nil {
		o.Coordinator.SetUnconfirmed(true)
		o.GC.SetUnconfirmed(true)
	}
}

// Receive takes the copy out of a registration, and stores it if it is the newest so far.
func (o *Takeover) Receive(ctx context.Context, s *metapb.Store) error {
	if s == nil {
		return nil
	}
	offered := extpb.SettingsOf(extpb.Store(s))
	extpb.Store(s).RemoveSettings()
	if o.Unconfirmed() == "" {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.Unconfirmed() != "" && !o.record.Adopted && offered.Revision > o.record.Revision {
		next := record{Revision: offered.Revision, Survival: o.record.Survival}
		if err := json.Unmarshal(offered.Body, &next.Copy); err != nil || next.Copy == nil || next.Copy.Changes == nil || next.Revision > maxRevision {
			o.Logger.Warn("a store's copy of the settings is not valid, and is ignored", "store", s.Id, "err", err)
		} else if err := o.write(ctx, next); err != nil {
			return err
		}
	}
	// The labels in a store's configuration override the others when it starts, and this one has not.
	if o.record.Copy != nil && s.StartTimestamp != 0 && !o.Cluster.Registered(s.Id) {
		if had := o.record.Copy.Labels[s.Id]; had.Started == s.StartTimestamp {
			s.Labels = had.Labels
		}
	}
	if known, err := o.Cluster.Store(s.Id); err == nil && o.unheard(known) {
		o.heard = append(o.heard, s.Id)
		o.heardNone.Store(false)
		if known.Meta.StartTimestamp == s.StartTimestamp {
			s.Labels = known.Meta.Labels
		}
	}
	return nil
}

// write replaces the record. REQUIRES: o.mu.
func (o *Takeover) write(ctx context.Context, next record) error {
	text, err := json.Marshal(next)
	if err == nil {
		err = storage.Replace(ctx, o.KV, storage.Put(storage.TakeoverPath, text))
	}
	if err == nil {
		o.record = next
	}
	return err
}

// Run returns when the settings are confirmed or ctx ends, with the newest revision that it saw.
func (o *Takeover) Run(ctx context.Context) (revision uint64) {
	for o.Unconfirmed() != "" && ctx.Err() == nil {
		if err := o.step(ctx); err != nil && ctx.Err() == nil {
			o.Logger.Warn("the stores' copy of the settings is not adopted yet, trying again", "err", err)
			_ = env.Real().Sleep(ctx, time.Second)
		}
		if o.Unconfirmed() != "" {
			_ = env.Real().Sleep(ctx, checkEvery)
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.record.Revision
}

func (o *Takeover) step(ctx context.Context) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.advance(ctx)
}

// advance takes the steps that are possible now. REQUIRES: o.mu.
func (o *Takeover) advance(ctx context.Context) error {
	if o.Unconfirmed() == "" {
		return nil
	}
	if why := o.awaits(); why != "" {
		o.asks = false
		o.restrict(why)
		return nil
	}
	why := noCopy
	if o.record.Survival != nil {
		why = "" // its own settings are the newest
	}
	if o.record.Copy != nil {
		if err := o.adopt(ctx); err != nil {
			return err
		}
		set := o.Coordinator.Settings()
		why = keepsLess(set, o.GCLife(&set.Changes), o.record.Copy)
	}
	if why == "" {
		return o.finish(ctx)
	}
	if why != o.Unconfirmed() {
		o.Logger.Warn("the settings are not confirmed: " + why)
	}
	o.asks = true
	o.restrict(why)
	return nil
}

// awaits returns what must happen before the newest copy is known, or "". REQUIRES: o.mu.
func (o *Takeover) awaits() string {
	if o.record.Adopted {
		return ""
	}
	if o.covered.IsZero() {
		if !o.Cluster.KnowsAllStores() {
			return awaitsRegions
		}
		o.covered = o.Clock.Now()
	}
	missing := slices.ContainsFunc(o.Cluster.Stores(), func(s *cluster.Store) bool { return !s.Registered() && !s.Removed() || o.unheard(s) })
	if missing && o.Clock.Now().Sub(o.covered).Abs() < cluster.DisconnectedAfter {
		return awaitsStores
	}
	return ""
}

// adopt adds the copy to what the scheduler has. After a failure it can be repeated. REQUIRES: o.mu.
func (o *Takeover) adopt(ctx context.Context) error {
	if o.record.Adopted {
		return nil
	}
	lost := o.record.Copy
	for _, id := range slices.Sorted(maps.Keys(lost.Labels)) {
		if err := o.Cluster.RestoreLabels(ctx, id, lost.Labels[id].Labels); err != nil {
			return err
		}
	}
	if _, err := o.GC.Change(ctx, func(s *safepoint.State, now uint64) error {
		s.Restore(now, lost.Holds)
		return nil
	}); err != nil {
		return err
	}
	outdated, err := o.ownAreOutdated(ctx)
	if err != nil {
		return err
	}
	if err := o.Coordinator.Change(ctx, func(c *settings.Changes) error {
		if outdated {
			none, _ := settings.Decode(nil) // cannot fail
			*c = *none
		}
		c.Restore(lost.Changes)
		return nil
	}); err != nil {
		return err
	}
	next := o.record
	next.Adopted = true
	if err := o.write(ctx, next); err != nil {
		return err
	}
	o.Logger.Info("adopted the stores' copy of the settings", "revision", next.Revision,
		"keys", slices.Sorted(maps.Keys(lost.Changes.Values)), "labelled_stores", len(lost.Labels), "barriers", len(lost.Holds))
	return nil
}

// keepsLess says what a member's own configuration would delete that the lost scheduler kept, or
// returns "" if there is nothing.
func keepsLess(set *settings.Settings, gcLife time.Duration, lost *decisions) string {
	const remedy = ", or accept that with flotilla config confirm"
	switch replicas := set.Replication.MaxReplicas; {
	case replicas < lost.Replicas && set.Values["replication.max-replicas"] == nil:
		return fmt.Sprintf("the lost scheduler kept %d replicas, and this one is configured for %d: run flotilla config set max-replicas=%[1]d"+remedy, lost.Replicas, replicas)
	case gcLife < lost.GCLife && lost.GCLife == safepoint.Forever:
		return "the lost scheduler did not collect garbage by itself, and this one does: run flotilla config set gc.enable=false" + remedy
	case gcLife < lost.GCLife:
		return fmt.Sprintf("the lost scheduler kept old versions for %v, and this one is configured for %v: run flotilla config set gc.life-time=%[1]v"+remedy, lost.GCLife, gcLife)
	}
	return ""
}

// finish removes the record, and lifts the restrictions. REQUIRES: o.mu.
func (o *Takeover) finish(ctx context.Context) error {
	if err := storage.Replace(ctx, o.KV, storage.Delete(storage.TakeoverPath)); err != nil {
		return err
	}
	o.Coordinator.SetUnconfirmed(false)
	o.GC.SetUnconfirmed(false)
	o.why.Store(nil)
	o.Logger.Info("the settings are confirmed")
	return nil
}

// Confirm accepts the settings in force for an administrator. It refuses while a copy may still
// replace them. For settings that are confirmed it does nothing.
func (o *Takeover) Confirm(ctx context.Context) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	seen := o.Unconfirmed()
	if err := o.advance(ctx); err != nil || o.Unconfirmed() == "" {
		return err
	}
	if why := o.Unconfirmed(); !o.asks || why != seen {
		return &settings.Invalid{Why: "the settings cannot be confirmed yet: " + why}
	}
	return o.finish(ctx)
}
