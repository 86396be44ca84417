package api

import (
	"fmt"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/checker"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/internal/display"
	"github.com/flotillakv/flotilla/scheduler/load"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/verdict"
)

// An explanation shows at most so many running operators, and as many ended ones.
const explainedOperators = 5

// explainer says why the scheduler has moved, or has not moved, the replicas of a region or a
// store. It only reads the verdicts and operators that the coordinator has recorded.
type explainer struct {
	*coordinator.Coordinator
	v      *cluster.View
	health func() *health.Report
	shown  admin.Explanation
}

// newExplainer returns an explainer for one question. report may return nil.
func newExplainer(c *coordinator.Coordinator, v *cluster.View, report func() *health.Report) *explainer {
	shown := admin.Explanation{State: []string{}, Operators: []*admin.Operator{}, Verdicts: []admin.Verdict{}, Now: v.Now.UTC()}
	return &explainer{Coordinator: c, v: v, health: report, shown: shown}
}

// Explanation returns what Region, Store or Scheduler has found.
func (e *explainer) Explanation() admin.Explanation { return e.shown }

func (e *explainer) state(format string, args ...any) {
	e.shown.State = append(e.shown.State, fmt.Sprintf(format, args...))
}

func (e *explainer) operators(about func(operator.Record) bool) {
	ended := e.Ended()
	slices.Reverse(ended)
	for _, list := range [][]operator.Record{e.Running(), ended} {
		list = slices.DeleteFunc(list, func(o operator.Record) bool { return !about(o) })
		e.shown.Operators = append(e.shown.Operators, display.Operators(list[:min(len(list), explainedOperators)])...)
	}
}

func (e *explainer) verdicts(list []verdict.Verdict, about func(verdict.Verdict) bool) {
	for _, v := range list {
		if about(v) {
			e.shown.Verdicts = append(e.shown.Verdicts, admin.Verdict{By: v.By, At: v.At.UTC(), Region: v.Region, Store: v.Store, Text: v.Text})
		}
	}
}

// authors returns the checker and the schedulers, without those that have no stores to work for.
func (e *explainer) authors() []string {
	return slices.DeleteFunc(coordinator.Authors(), func(by string) bool { return settings.ForStores(by) && !e.Settings().Exists(by) })
}

func (e *explainer) noteChecker() {
	if !e.Settings().Schedule.EnableReplicaChecker {
		e.state("nothing is repaired or balanced, because schedule.enable-replica-checker is off")
	}
}

// Region shows what was recorded about a region and about its stores.
func (e *explainer) Region(id uint64) error {
	r := e.v.Region(id)
	if r == nil {
		return &coordinator.RegionNotFound{Region: id}
	}
	switch {
	case r.ApproximateSize == 0:
		e.state("region %d has not reported its size", id)
	case r.Empty():
		e.state("region %d is empty", id)
	default:
		e.state("region %d holds about %s in %d keys", id, quantity.Size(r.ApproximateSize).Rounded(), r.ApproximateKeys)
	}
	if traffic, busy := e.Loads().Region(id); busy {
		e.state("it has %s", describeRates(traffic.Rates))
	}
	for _, p := range r.Meta.Peers {
		s, role := e.v.Store(p.StoreId), strings.ToLower(p.Role.String())
		if r.LeadsOn(p.StoreId) {
			role = "leader"
		}
		e.state("store %d%s %s, and has a %s", p.StoreId, describeLabels(s), e.condition(s, string(e.v.Health(p.StoreId))), role)
	}
	e.shown.State = append(e.shown.State, e.ExplainLeaderZone(e.v, r)...)
	e.noteChecker()
	e.operators(func(o operator.Record) bool { return o.Region == id || o.Also == id })
	own := e.Verdicts(id)
	for _, by := range e.authors() {
		e.verdicts(e.Turn(by), func(v verdict.Verdict) bool { return v.Region == 0 && (v.Store == 0 || r.Peer(v.Store) != nil) })
		e.verdicts(own, func(v verdict.Verdict) bool { return v.By == by })
	}
	return nil
}

// Store shows what was recorded about a store, and why its replicas are not repaired.
func (e *explainer) Store(id uint64) error {
	s := e.v.Store(id)
	if s == nil {
		return &cluster.StoreNotFound{Store: id}
	}
	t := e.v.Tally(id)
	replicas := fmt.Sprintf("%d replicas", t.Regions)
	if t.Regions == 1 {
		replicas = "1 replica"
	}
	e.state("store %d%s %s, with %s, of which it leads %d", id, describeLabels(s), e.condition(s, display.StoreState(e.v, s)), replicas, t.Leaders)
	e.storeSize(s)
	e.state("it has %s", describeRates(e.Loads().Store(id)))
	if !s.Answers(e.v.Now) {
		e.repair(id)
	}
	if s.Leaving() && !s.Removed() {
		d := e.Drain(e.v, id)
		e.state("it is being removed: %.0f %% of its bytes have left, and %d replicas are moving", 100*d.Progress, d.Moving)
	}
	e.noteChecker()
	e.operators(func(o operator.Record) bool { return slices.Contains(o.Stores, id) })
	for _, by := range e.authors() {
		e.verdicts(e.Turn(by), func(v verdict.Verdict) bool {
			r := e.v.Region(v.Region)
			return v.Store == id || v.Store == 0 && v.Region == 0 || by == checker.Name && r != nil && r.Peer(id) != nil
		})
	}
	return nil
}

// condition returns what a store is, given PD's name for its state.
func (e *explainer) condition(s *cluster.Store, name string) string {
	if s != nil && s.Health(e.v.Now) == cluster.Up && !s.Answers(e.v.Now) {
		return "does not answer"
	}
	return "is " + name
}

// repair shows when the replicas of a store that is down will be replaced.
func (e *explainer) repair(id uint64) {
	report := e.health()
	if report == nil {
		return
	}
	for i := range report.Stores {
		if s := &report.Stores[i]; s.ID == id && s.Repair != "" {
			e.state("%s", s.Repair)
		}
	}
}

// storeSize shows the size of a store's files, as the list of stores does, and that of the keys and
// values, by which it is balanced.
func (e *explainer) storeSize(s *cluster.Store) {
	if s.Stats != nil {
		e.state("its files take %s, not counting the Raft log, which has the latest writes", quantity.Size(s.Stats.UsedSize).Rounded())
	}
	var data uint64
	for r := range e.v.RegionsOn(s.Meta.Id) {
		bytes, _ := r.Contents()
		data += bytes
	}
	text := "its regions have reported no data"
	if data > 0 {
		text = fmt.Sprintf("its regions have reported about %s of keys and values", quantity.Size(data).Rounded())
	}
	if n := e.v.Tally(s.Meta.Id).Unsized; n > 0 {
		text += fmt.Sprintf("; %d have not reported a size", n)
	}
	e.state("%s", text)
}

// Scheduler shows the last turn of a scheduler, or without regions and stores that of all.
func (e *explainer) Scheduler(name string) (err error) {
	if name != "all" && name != checker.Name {
		if name, err = settings.FullName(name); err != nil {
			return fmt.Errorf("%w, and %s", err, checker.Name)
		}
	}
	e.noteChecker()
	e.operators(func(o operator.Record) bool { return o.By == name || name == "all" && o.By != "" })
	for _, by := range coordinator.Authors() {
		e.verdicts(e.Turn(by), func(v verdict.Verdict) bool { return by == name || name == "all" && v.Region == 0 && v.Store == 0 })
	}
	return nil
}

func describeLabels(s *cluster.Store) string {
	if s == nil || len(s.Meta.Labels) == 0 {
		return ""
	}
	var texts []string
	for _, l := range s.Meta.Labels {
		texts = append(texts, l.Key+"="+l.Value)
	}
	return " (" + strings.Join(texts, ", ") + ")"
}

func describeRates(r load.Rates) string {
	var texts []string
	for d := range load.Dims {
		if r[d] >= 0.5 {
			texts = append(texts, fmt.Sprintf("%.0f %s", r[d], d))
		}
	}
	if len(texts) == 0 {
		return "no traffic"
	}
	return strings.Join(texts, ", ")
}
