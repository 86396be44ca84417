package inventory

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// Scheduler is what a member records about itself at each start.
type Scheduler struct {
	Name         string               `json:"name"`
	StatusAddr   string               `json:"status_addr,omitempty"`
	Config       clusterconfig.Values `json:"config"`
	MovedMembers bool                 `json:"moved_members,omitempty"` // that key is set
}

// Record stores the record of the member with an id, unless it is unchanged.
func (s Scheduler) Record(ctx context.Context, kv storage.KV, id uint64) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}

	item, err := kv.Get(ctx, storage.SchedulerPath(id))
	if err != nil || item != nil && bytes.Equal(item.Value, text) {
		return err
	}
	return storage.Replace(ctx, kv, storage.Put(storage.SchedulerPath(id), text))
}

type recordedScheduler struct {
	Scheduler
	id      uint64
	history History // that its configuration asks for
	removed bool
}

// schedulers is replaced as a whole, and never changed.
type schedulers struct {
	recorded   []recordedScheduler
	unrecorded []member.Info
	present    History // the longest of those that were not removed
	all        History
}

func (in *Inventory) currentSchedulers() schedulers {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.schedulers
}

func (in *Inventory) loadSchedulers(ctx context.Context) error {
	// This member's stored record may still be that of its previous start.
	next := schedulers{recorded: []recordedScheduler{{Scheduler: in.o.Self, id: in.o.SelfID}}}
	err := storage.Scan(ctx, in.o.KV, storage.SchedulerPrefix, func(item storage.Item) error {
		var s Scheduler
		id, err := storage.ParseID(item.Key, storage.SchedulerPrefix)
		if err == nil && id != in.o.SelfID && json.Unmarshal(item.Value, &s) == nil {
			next.recorded = append(next.recorded, recordedScheduler{Scheduler: s, id: id})
		}
		return nil // an invalid record counts as absent
	})
	if err != nil {
		return err
	}

	// The members are listed after the records, so that a new one is not taken for a removed one.
	members := in.o.Members()
	for i := range next.recorded {
		s := &next.recorded[i]
		s.history = historyOf(s.Config)
		s.removed = !slices.ContainsFunc(members, func(m member.Info) bool { return m.ID == s.id })
		next.all = next.all.longest(s.history)
		if !s.removed {
			next.present = next.present.longest(s.history)
		}
	}

	// A member of an earlier release records nothing, and may have led until now.
	for _, m := range members {
		recorded := slices.ContainsFunc(next.recorded, func(s recordedScheduler) bool { return s.id == m.ID })
		if !recorded && !m.Learner && len(m.ClientURLs) > 0 {
			next.all = next.all.longest(in.assumedHistory())
			next.unrecorded = append(next.unrecorded, m)
		}
	}
	if err := in.recordRemoved(ctx, &next, members); err != nil {
		return err
	}

	in.mu.Lock()
	defer in.mu.Unlock()
	in.schedulers = next
	return nil
}

func (in *Inventory) assumedHistory() History { return History{Life: quantity.Duration(in.o.LastLife)} }

// recordRemoved keeps the history of the members that were removed before their upgrade.
func (in *Inventory) recordRemoved(ctx context.Context, next *schedulers, members []member.Info) error {
	for _, old := range in.currentSchedulers().unrecorded {
		if slices.ContainsFunc(members, func(m member.Info) bool { return m.ID == old.ID }) {
			continue
		}
		s := Scheduler{Name: old.Name, Config: in.assumedHistory().Values()}
		if err := s.Record(ctx, in.o.KV, old.ID); err != nil {
			return err
		}
		next.all = next.all.longest(in.assumedHistory())
	}
	return nil
}

// forgetSchedulers deletes the records of removed members, unless that would shorten the history.
// Otherwise the hosts could be replaced one by one, and the last removal would delete versions.
func (in *Inventory) forgetSchedulers(ctx context.Context) error {
	known, stored := in.currentSchedulers(), in.o.Stored()
	for _, s := range known.recorded {
		if s.removed && known.present.longest(s.history).With(stored) == known.present.With(stored) {
			if err := storage.Replace(ctx, in.o.KV, storage.Delete(storage.SchedulerPath(s.id))); err != nil {
				return err
			}
		}
	}
	return nil
}

// History holds the settings that decide how long old versions stay.
type History struct {
	Life   quantity.Duration // gc.life-time
	Manual bool              // gc.enable is false
}

// History returns the longest history that a scheduler's configuration asks for, so that it does
// not depend on which member leads. It does not block.
func (in *Inventory) History() History { return in.currentSchedulers().all }

func historyOf(config clusterconfig.Values) History { return History{}.With(config) }

// With returns the history that results if values override h.
func (h History) With(values clusterconfig.Values) History {
	return History{Life: clusterconfig.GCLifeTime.In(values, h.Life), Manual: !clusterconfig.GCEnable.In(values, !h.Manual)}
}

func (h History) longest(other History) History {
	return History{Life: max(h.Life, other.Life), Manual: h.Manual || other.Manual}
}

// Values returns h under the names of its keys.
func (h History) Values() clusterconfig.Values {
	return clusterconfig.Values{
		clusterconfig.GCLifeTime.Name: clusterconfig.Encode(h.Life),
		clusterconfig.GCEnable.Name:   clusterconfig.Encode(!h.Manual),
	}
}
