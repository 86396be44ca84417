package plan

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// maxChanges allows a plan to relabel and to replace each of 1,000 stores.
const maxChanges = 2048

// ReplicasKey is the setting that a change of the kind admin.PlanReplicas sets.
const ReplicasKey = "replication.max-replicas"

// Stage returns the staged changes with one more. It adds to the labels that are staged for the
// same store, and replaces a staged number of replicas.
func Stage(v *cluster.View, staged []admin.PlanChange, c admin.PlanChange) ([]admin.PlanChange, error) {
	if err := check(v, c); err != nil {
		return nil, err
	}
	staged = slices.Clone(staged)
	for i, old := range staged {
		same := old.Kind == c.Kind && old.Store == c.Store && old.NewStore == c.NewStore
		if same {
			staged[i] = c
			staged[i].Labels = mergeLabels(old.Labels, c.Labels)
			return staged, check(v, staged[i])
		}
		for _, store := range []uint64{Admitted(c), Drained(c)} {
			if store != 0 && (store == Admitted(old) || store == Drained(old)) {
				return nil, Reject("store %d is already part of the staged change %q: to start again, run flotilla plan clear", store, old)
			}
		}
	}
	if len(staged) >= maxChanges {
		return nil, Reject("a plan has at most %d changes: commit these first", maxChanges)
	}
	return append(staged, c), nil
}

// mergeLabels returns the old labels, overridden by the new ones. Keys are case-insensitive.
func mergeLabels(old, labels map[string]string) map[string]string {
	merged := maps.Clone(labels)
	keys := slices.Sorted(maps.Keys(labels))
	for _, key := range slices.Sorted(maps.Keys(old)) {
		if !slices.ContainsFunc(keys, func(k string) bool { return strings.EqualFold(k, key) }) {
			merged[key] = old[key]
		}
	}
	return merged
}

// Admitted returns the store that a change admits, or 0.
func Admitted(c admin.PlanChange) uint64 {
	if c.Kind == admin.PlanJoin {
		return c.Store
	}
	return c.NewStore
}

// Drained returns the store that a change removes, or 0.
func Drained(c admin.PlanChange) uint64 {
	if c.Kind == admin.PlanDrain || c.Kind == admin.PlanReplace {
		return c.Store
	}
	return 0
}

// drains returns the stores that changes remove, each with its replacement or 0.
func drains(changes []admin.PlanChange) map[uint64]uint64 {
	stores := make(map[uint64]uint64)
	for _, c := range changes {
		if id := Drained(c); id != 0 {
			stores[id] = c.NewStore
		}
	}
	return stores
}

// Labels returns labels in the form of a store's descriptor.
func Labels(labels map[string]string) (list []*metapb.StoreLabel) {
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		list = append(list, &metapb.StoreLabel{Key: key, Value: labels[key]})
	}
	return list
}

// ReplicasValue returns a number of replicas as the value of ReplicasKey.
func ReplicasValue(n int) json.RawMessage { return json.RawMessage(strconv.Itoa(n)) }

// Describe lists changes in one line, or the first of many.
func Describe(changes []admin.PlanChange) string {
	texts := make([]string, len(changes))
	for i, c := range changes {
		texts[i] = c.String()
	}
	return strings.Join(shorten(texts), "; ")
}

// shorten cuts a list of findings, of which there may be one for each store or region.
func shorten(texts []string) []string {
	const most = 10
	if len(texts) > most {
		return append(texts[:most:most], "and "+strconv.Itoa(len(texts)-most)+" more")
	}
	return texts
}

// check returns an error unless a change applies to the cluster as it is.
func check(v *cluster.View, c admin.PlanChange) error {
	if err := checkFields(c); err != nil {
		return err
	}
	for _, id := range []uint64{c.Store, c.NewStore} {
		switch s := v.Store(id); {
		case id == 0:
		case s == nil:
			return &cluster.StoreNotFound{Store: id}
		case s.Removed():
			return &cluster.StoreRemoved{Store: id}
		case id == Admitted(c) && s.Leaving():
			return Reject("store %d is being removed: first run flotilla store keep %[1]d", id)
		case id == Admitted(c) && !s.Staged():
			return Reject("store %d is admitted already: only a new store that was started with --staged or the setting server.staged waits for a plan", id)
		case id == Drained(c) && s.Staged():
			return Reject("store %d is staged and holds nothing: to remove it, run flotilla store remove %[1]d", id)
		}
	}
	switch c.Kind {
	case admin.PlanRelabel:
		if _, err := v.Store(c.Store).WithLabels(Labels(c.Labels)); err != nil {
			return malformed("%v", err)
		}
	case admin.PlanReplicas:
		changes := settings.Changes{Values: make(map[string]json.RawMessage)}
		return changes.Set(map[string]json.RawMessage{ReplicasKey: ReplicasValue(c.Replicas)})
	}
	return nil
}

// checkFields returns an error unless a change has exactly the fields of its kind.
func checkFields(c admin.PlanChange) error {
	var fields []string
	for _, f := range []struct {
		name string
		set  bool
	}{{"store", c.Store != 0}, {"new_store", c.NewStore != 0}, {"labels", len(c.Labels) > 0}, {"replicas", c.Replicas != 0}} {
		if f.set {
			fields = append(fields, f.name)
		}
	}
	wanted := map[string]string{
		admin.PlanJoin: "store", admin.PlanDrain: "store", admin.PlanReplace: "store and new_store",
		admin.PlanRelabel: "store and labels", admin.PlanReplicas: "replicas",
	}[c.Kind]
	switch {
	case wanted == "":
		return malformed("the kind %.40q is not join, drain, replace, relabel or replicas", c.Kind)
	case strings.Join(fields, " and ") != wanted:
		return malformed("a change of the kind %s needs %s, and nothing else", c.Kind, wanted)
	case c.Kind == admin.PlanReplace && c.Store == c.NewStore:
		return malformed("store %d cannot replace itself", c.Store)
	}
	return nil
}
