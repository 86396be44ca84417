package plan

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/placement"
)

// Record is all that is stored about plans. Its JSON form is the stored value.
type Record struct {
	admin.Plans

	// Pending means that the committed plan's changes are not all made yet or, if it is canceled,
	// not all withdrawn. They take several writes, which any leader repeats until this is false.
	Pending bool `json:"pending,omitempty"`

	// Mark is an id that was allocated at the commit. Replicas with larger ids are younger.
	Mark uint64 `json:"mark,omitempty"`

	Former Former `json:"former"`
}

// Former is what the committed plan has replaced.
type Former struct {
	Replicas int                          `json:"replicas,omitempty"`
	Override json.RawMessage              `json:"override,omitempty"` // of ReplicasKey, if there was one
	Labels   map[uint64]map[string]string `json:"labels,omitempty"`   // by store; "" if it had none
	Leaving  []uint64                     `json:"leaving,omitempty"`  // drained stores that were being removed already
}

// Decode reads a stored record. Without data it is empty.
func Decode(data []byte) (*Record, error) {
	r := &Record{Plans: admin.Plans{Staged: []admin.PlanChange{}}}
	if len(data) == 0 {
		return r, nil
	}
	return r, json.Unmarshal(data, r)
}

// Active reports whether a plan is committed and is not over, or is still being withdrawn.
func (r *Record) Active() bool { return r.Committed != nil && (!r.Committed.Over() || r.Pending) }

// ForChecker returns what the checker must know of the record.
func (r *Record) ForChecker() placement.Plan {
	if !r.Active() {
		return placement.Plan{}
	}
	p := placement.Plan{
		Drains: drains(r.Committed.Changes), Active: true, Halted: r.Committed.State != admin.PlanRunning,
		Admitted: make(map[uint64]bool), Relabeled: make(map[uint64]bool), FormerReplicas: r.Former.Replicas,
	}
	for _, c := range r.Committed.Changes {
		if c.Kind == admin.PlanRelabel {
			p.Relabeled[c.Store] = true
		} else if id := Admitted(c); id != 0 {
			p.Admitted[id] = true
		}
	}
	return p
}

// Commit makes the staged changes the committed plan.
func (r *Record) Commit(in Input, preview *admin.PlanPreview, mark uint64) {
	r.Former = Former{Replicas: in.View.Replicas, Override: in.Settings.Values[ReplicasKey], Labels: make(map[uint64]map[string]string)}
	for _, c := range r.Staged {
		s := in.View.Store(c.Store)
		if Drained(c) != 0 && s.Leaving() {
			r.Former.Leaving = append(r.Former.Leaving, c.Store)
		}
		if c.Kind == admin.PlanRelabel {
			r.Former.Labels[c.Store] = make(map[string]string)
			for _, key := range slices.Sorted(maps.Keys(c.Labels)) {
				r.Former.Labels[c.Store][key] = s.Label(key)
			}
		}
	}
	r.Committed = &admin.CommittedPlan{
		Number: r.nextNumber(), Fingerprint: preview.Fingerprint, Changes: r.Staged, Tolerance: preview.Tolerance,
		State: admin.PlanRunning, Began: in.View.Now.UTC(), Planned: preview.Work, Left: preview.Work,
	}
	r.Staged, r.Pending, r.Mark = []admin.PlanChange{}, true, mark
}

func (r *Record) nextNumber() uint64 {
	if r.Committed == nil {
		return 1
	}
	return r.Committed.Number + 1
}
