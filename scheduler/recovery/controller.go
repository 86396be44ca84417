package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// Stage is the phase of a recovery. The package comment describes each one.
type Stage string

// The stages.
const (
	Idle       Stage = "idle"
	Collecting Stage = "collecting"
	Planned    Stage = "planned"
	Confirming Stage = "confirming"
	Preparing  Stage = "preparing"
	Running    Stage = "running"
	Finished   Stage = "finished"
	Failed     Stage = "failed"
)

// roundTimeout limits a round. It gives each remaining store a few heartbeats to receive
// its commands and report.
const roundTimeout = 2 * time.Minute

// Refused means that a recovery cannot begin or continue.
type Refused struct{ Why string }

func (e *Refused) Error() string { return "recovery refused: " + e.Why }

// Code returns "failed_precondition".
func (e *Refused) Code() string { return errcode.FailedPrecondition }

// Controller runs one recovery at a time. It is not safe for concurrent use.
type Controller struct {
	stage Stage
	auto  bool // run the plan without confirmation

	lost, left []uint64 // stores, ascending
	began      time.Time
	progress   time.Time // when the round began
	why        string    // why it failed

	step    uint64
	heard   map[uint64][]*pdpb.PeerReport // of this step, by store
	wants   map[uint64]*pdpb.RecoveryPlan // of this step, by store
	marks   storeMarks                    // of this step
	plan    *Survey
	id      string
	survey  *Survey          // the newest
	created []*metapb.Region // empty regions in the place of lost ones
	rounds  int              // of Running

	// without holds the voters that each peer was last told to lead without. A forced leader of an
	// earlier release demotes only the voters that it is told to, and must demote exactly these.
	without map[uint64][]*metapb.Peer

	open  string    // the commands of the newest round of Running
	since time.Time // when these commands last changed
}

// Status is a recovery at one moment.
type Status struct {
	Stage   Stage
	Lost    []uint64
	Waiting []uint64 // stores that have not reported in this round
	Began   time.Time
	Why     string  // why it failed
	Plan    *Survey // nil before there is one
	ID      string  // of the plan
	Now     *Survey // the newest
	Created []*metapb.Region
	Rounds  int
}

// Check returns the stores that remain without the lost ones. It fails if a lost store is
// up, another store is silent too, or no store would remain.
func Check(v *cluster.View, lost []uint64) (left []uint64, err error) {
	refuse := func(format string, args ...any) ([]uint64, error) {
		return nil, &Refused{fmt.Sprintf(format, args...)}
	}
	for _, id := range lost {
		if v.Store(id) == nil {
			return nil, &cluster.StoreNotFound{Store: id}
		}
		if v.Health(id) == cluster.Up {
			return refuse("store %d was heard %s ago: it is not lost until it has been silent for %s", id,
				v.Now.Sub(v.Store(id).Seen).Round(time.Second), cluster.DisconnectedAfter)
		}
	}
	for _, s := range v.Stores {
		id := s.Meta.Id
		switch {
		case slices.Contains(lost, id), s.Removed(), s.Staged() && v.Tally(id).Regions == 0 && s.Stats.GetRegionCount() == 0:
		case v.Health(id) != cluster.Up:
			return refuse("store %d is silent too: bring it back first, or name it as lost", id)
		default:
			left = append(left, id)
		}
	}
	if len(left) == 0 {
		return refuse("no store would be left")
	}
	return left, nil
}

// Begin discards any earlier plan and starts collecting reports from the remaining stores.
// Replicas that are older copies never count toward a majority, so with no lost stores the
// recovery handles only them. With auto the plan runs without a call to Carry.
func (c *Controller) Begin(v *cluster.View, lost []uint64, auto bool) error {
	lost = slices.Compact(slices.Sorted(slices.Values(lost)))
	left, err := Check(v, lost)
	switch {
	case err != nil:
		return err
	case c.stage == Confirming, c.stage == Preparing, c.stage == Running:
		return &Refused{fmt.Sprintf("another recovery is in progress for stores %v", c.lost)}
	}
	*c = Controller{stage: Collecting, auto: auto, lost: lost, left: left, began: v.Now, step: c.step, without: map[uint64][]*metapb.Peer{}}
	c.round(v.Now, nil)
	return nil
}

// Carry starts to execute the plan, provided that it is the newest and nothing has changed.
func (c *Controller) Carry(v *cluster.View, plan string) error {
	switch {
	case c.stage != Planned:
		return &Refused{fmt.Sprintf("there is no plan to carry out (%s)", cmp.Or(c.stage, Idle))}
	case plan != c.id:
		return &Refused{fmt.Sprintf("plan %s is not the newest; the newest is %s", plan, c.id)}
	}
	left, err := Check(v, c.lost)
	if err != nil {
		return err
	}
	c.stage, c.left = Confirming, left
	c.round(v.Now, nil)
	return nil
}

// round starts a step, in which every store executes its commands and reports.
func (c *Controller) round(now time.Time, wants map[uint64]*pdpb.RecoveryPlan) {
	c.step++
	c.progress, c.wants, c.heard, c.marks = now, wants, map[uint64][]*pdpb.PeerReport{}, storeMarks{}
}

func (c *Controller) asks() bool {
	return c.stage == Collecting || c.stage == Confirming || c.stage == Running
}

// Hear handles a store's heartbeat and its optional report. It returns the store's commands, or
// nil if the store need neither act nor report. known returns the scheduler's regions.
func (c *Controller) Hear(now time.Time, store uint64, report *pdpb.StoreReport, known func() []*metapb.Region) *pdpb.RecoveryPlan {
	c.expire(now)
	if !slices.Contains(c.left, store) {
		return nil
	}
	if c.asks() && report.GetStep() == c.step && report != nil {
		c.heard[store] = report.PeerReports
		c.marks.note(store, report)
		if len(c.heard) == len(c.left) {
			c.survey = take(c.lost, c.heard, c.marks, known())
			c.decide(now)
		}
	}
	if !c.asks() && c.stage != Preparing { // Preparing is brief, so the stores keep reporting
		return nil
	}
	plan := &pdpb.RecoveryPlan{Step: c.step}
	if want := c.wants[store]; want != nil && !c.hasReported(store) {
		plan.ForceLeader, plan.Demotes, plan.Creates = want.ForceLeader, want.Demotes, want.Creates
	}
	return plan
}

func (c *Controller) hasReported(store uint64) bool {
	_, ok := c.heard[store]
	return ok
}

// decide picks the next stage from the survey of a complete round.
func (c *Controller) decide(now time.Time) {
	switch c.stage {
	case Collecting:
		c.plan, c.id, c.stage = c.survey, c.survey.Fingerprint(c.lost), Planned
		if c.auto {
			c.stage = Preparing
		}
	case Confirming:
		if c.survey.Fingerprint(c.lost) != c.id {
			c.fail("the regions have changed since the plan was made; make a new one")
			return
		}
		c.stage = Preparing
	case Running:
		c.rounds++
		wants := c.steps()
		if open := fmt.Sprint(wants); open != c.open {
			c.open, c.since = open, now
		}
		stuck := c.stuckSincePlan()
		switch {
		case len(wants) == 0 && stuck == nil:
			c.stage = Finished
		case len(wants) == 0 && now.Sub(c.since) > roundTimeout:
			c.fail("region %d cannot be recovered any more: %s", stuck.Region, stuck.Why)
		case now.Sub(c.since) > roundTimeout:
			c.fail("%d regions make no progress; see the stores' logs", len(c.survey.Regions))
		default:
			c.round(now, wants)
		}
	case Idle, Planned, Preparing, Finished, Failed: // these stages collect no reports
	}
}

// stuckSincePlan returns a region that the plan recovers and that is stuck now, or nil.
func (c *Controller) stuckSincePlan() *Stuck {
	for _, s := range c.survey.Stuck {
		if slices.ContainsFunc(c.plan.Regions, func(r Region) bool { return r.Meta.Id == s.Region }) {
			return &s
		}
	}
	return nil
}

// Due returns the caller's tasks before the first step: the stores to remove permanently
// and the number of ids to allocate. due is true only once.
func (c *Controller) Due() (lost []uint64, ids int, due bool) {
	if c.stage != Preparing || c.created != nil {
		return nil, 0, false
	}
	c.created = []*metapb.Region{}
	return c.lost, 2 * len(c.plan.Gone), true
}

// Prepared starts the first step, after the caller has done the tasks of Due.
func (c *Controller) Prepared(v *cluster.View, ids []uint64) {
	if c.stage != Preparing {
		return
	}
	for i, was := range c.plan.Gone {
		store := c.emptiest(v)
		c.created = append(c.created, &metapb.Region{
			Id: ids[2*i], StartKey: was.StartKey, EndKey: was.EndKey,
			// The epoch exceeds that of the replaced region, which clients may have cached.
			RegionEpoch: &metapb.RegionEpoch{ConfVer: was.GetRegionEpoch().GetConfVer() + 1, Version: was.GetRegionEpoch().GetVersion() + 1},
			Peers:       []*metapb.Peer{{Id: ids[2*i+1], StoreId: store}},
		})
	}
	c.stage = Running
	c.round(v.Now, c.steps())
}

// emptiest returns the remaining store with the fewest regions, including planned ones.
func (c *Controller) emptiest(v *cluster.View) uint64 {
	load := func(store uint64) int {
		n := v.Tally(store).Regions
		for _, r := range c.created {
			if r.Peers[0].StoreId == store {
				n++
			}
		}
		return n
	}
	return slices.MinFunc(c.left, func(a, b uint64) int { return cmp.Or(cmp.Compare(load(a), load(b)), cmp.Compare(a, b)) })
}

// steps returns the commands that the survey requires, by store.
func (c *Controller) steps() map[uint64]*pdpb.RecoveryPlan {
	wants := map[uint64]*pdpb.RecoveryPlan{}
	of := func(store uint64) *pdpb.RecoveryPlan {
		if wants[store] == nil {
			wants[store] = &pdpb.RecoveryPlan{}
		}
		return wants[store]
	}
	for _, r := range c.survey.Regions {
		w := of(r.Leader.StoreId)
		if r.Forced {
			lost, told := c.without[r.Leader.Id]
			if !told {
				lost = r.Lost
			}
			w.Demotes = append(w.Demotes, &pdpb.DemoteFailedVoters{RegionId: r.Meta.Id, FailedVoters: lost})
			continue
		}
		if w.ForceLeader == nil {
			w.ForceLeader = &pdpb.ForceLeader{FailedStores: r.without()}
		}
		if slices.Equal(w.ForceLeader.FailedStores, r.without()) { // others have their turn in a later round
			w.ForceLeader.EnterForceLeaders = append(w.ForceLeader.EnterForceLeaders, r.Meta.Id)
			c.without[r.Leader.Id] = r.Lost
		}
	}
	for _, r := range c.created {
		if !c.survey.reported[r.Id] {
			of(r.Peers[0].StoreId).Creates = append(of(r.Peers[0].StoreId).Creates, r)
		}
	}
	return wants
}

// Fail ends a recovery. Completed steps are not undone.
func (c *Controller) Fail(why string) { c.fail("%s", why) }

func (c *Controller) fail(format string, args ...any) {
	c.stage, c.why = Failed, fmt.Sprintf(format, args...)
}

// expire fails a recovery whose round has timed out.
func (c *Controller) expire(now time.Time) {
	if c.asks() && now.Sub(c.progress) > roundTimeout {
		c.fail("stores %v did not report within %s; check them and start the recovery again", c.waiting(), roundTimeout)
	}
}

func (c *Controller) waiting() (stores []uint64) {
	for _, id := range c.left {
		if c.asks() && !c.hasReported(id) {
			stores = append(stores, id)
		}
	}
	return stores
}

// Status returns the state of the latest recovery.
func (c *Controller) Status(now time.Time) Status {
	c.expire(now)
	return Status{Stage: cmp.Or(c.stage, Idle), Lost: c.lost, Waiting: c.waiting(), Began: c.began, Why: c.why,
		Plan: c.plan, ID: c.id, Now: c.survey, Created: c.created, Rounds: c.rounds}
}
