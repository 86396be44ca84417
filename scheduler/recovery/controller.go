package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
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

// Regions are rebuilt if their forced leaders have made no progress for stallTimeout. For example, a
// remaining voter may need a snapshot that a leftover keeps off its store. stallRounds keeps a store
// that reports late from using up that time.
const (
	stallTimeout = 30 * time.Second
	stallRounds  = 10
)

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

	step  uint64
	heard map[uint64][]*pdpb.PeerReport // of this step, by store
	wants map[uint64]*pdpb.RecoveryPlan // of this step, by store
	plan  *Survey
	id    string

	restored map[uint64]bool // stores that have reported in this step that their disk was once an older copy
	survey   *Survey         // the newest
	rounds   int             // of Running

	preparing bool // Due has returned its tasks
	execution

	open       string    // the regions and ranges that the newest round of Running has left to do
	since      time.Time // when these last changed
	sinceRound int       // in which round
}

// Status is a recovery at one moment.
type Status struct {
	Stage   Stage
	Lost    []uint64
	Waiting []uint64 // stores that have not reported in this round
	Began   time.Time
	Why     string           // why it failed
	Plan    *Survey          // nil before there is one
	ID      string           // of the plan
	Now     *Survey          // the newest
	Created []*metapb.Region // the new regions so far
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
	*c = Controller{stage: Collecting, auto: auto, lost: lost, left: left, began: v.Now, step: c.step}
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
	c.progress, c.wants, c.heard, c.restored = now, wants, map[uint64][]*pdpb.PeerReport{}, map[uint64]bool{}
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
		c.restored[store] = extpb.StoreReport(report).Restored()
		if len(c.heard) == len(c.left) {
			c.survey = take(c.lost, c.heard, c.restored, known(), c.stalled)
			c.decide(now)
		}
	}
	if !c.asks() && c.stage != Preparing { // Preparing is brief, so the stores keep reporting
		return nil
	}
	plan := &pdpb.RecoveryPlan{Step: c.step}
	if want := c.wants[store]; want != nil && !c.hasReported(store) {
		plan.ForceLeader, plan.Demotes, plan.Creates = want.ForceLeader, want.Demotes, want.Creates
		plan.Tombstones = want.Tombstones
		*extpb.RecoveryPlan(plan) = *extpb.RecoveryPlan(want)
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
		wants, done := c.steps()
		if open := fmt.Sprint(len(c.survey.Regions), c.survey.Affected()); open != c.open {
			c.open, c.since, c.sinceRound = open, now, c.rounds
		}
		if now.Sub(c.since) > stallTimeout && c.rounds-c.sinceRound >= stallRounds {
			for _, r := range c.survey.Regions {
				c.stalled[r.Meta.Id] = true
			}
		}

		stuck := c.stuckSincePlan()
		switch {
		case c.stage == Failed:
		case done && stuck == nil:
			c.stage = Finished

			// A store does not create the heirs of a replica whose rows turn out to be unusable.
			c.created = slices.DeleteFunc(c.created, func(r *metapb.Region) bool { return !c.survey.reported[r.Id] })
		case done && now.Sub(c.since) > roundTimeout:
			c.fail("region %d cannot be recovered any more: %s", stuck.Region, stuck.Why)
		case now.Sub(c.since) > roundTimeout:
			c.fail("%d regions make no progress; see the stores' logs", len(c.survey.Affected()))
		default:
			c.round(now, wants)
		}
	case Idle, Planned, Preparing, Finished, Failed: // these stages collect no reports
	}
}

// stuckSincePlan returns a region that has keys of the plan and is stuck now, or nil.
func (c *Controller) stuckSincePlan() *Stuck {
	for _, s := range c.survey.Stuck {
		wasStuck := slices.ContainsFunc(c.plan.Stuck, func(was Stuck) bool { return was.Region == s.Region })
		if !wasStuck && c.affected.overlaps(c.survey.stuckKeys[s.Region]) {
			return &s
		}
	}
	return nil
}

// spareRegions is how many new regions a recovery may create beyond one for each item of its plan.
const spareRegions = 8

// Due returns the caller's tasks before the first step: the stores to remove permanently
// and the number of ids to allocate. due is true only once.
func (c *Controller) Due() (lost []uint64, ids int, due bool) {
	if c.stage != Preparing || c.preparing {
		return nil, 0, false
	}
	c.preparing = true

	// A region that gets a forced leader may need a new region too, if its log ends with its removal.
	return c.lost, 2 * (len(c.plan.Affected()) + spareRegions), true
}

// SetFloor sets the timestamp below which the recovered regions reject reads. It must be later than
// every write of the lost stores. Call it before Prepared.
func (c *Controller) SetFloor(floor uint64) { c.floor = floor }

// Prepared starts the first step, after the caller has done the tasks of Due.
func (c *Controller) Prepared(v *cluster.View, ids []uint64) {
	if c.stage != Preparing {
		return
	}

	var affected []keyRange
	for _, r := range c.plan.Affected() {
		affected = append(affected, rangeOf(r))
	}
	c.execution = execution{
		floor: c.floor, ids: ids, known: indexOf(c.survey.known), affected: unionOf(affected),
		regions: map[uint64]int{}, without: map[uint64][]*metapb.Peer{},
		removed: map[[2]uint64]bool{}, stalled: map[uint64]bool{},
	}
	for _, store := range c.left {
		c.regions[store] = v.Tally(store).Regions
	}

	c.stage = Running
	wants, _ := c.steps()
	c.round(v.Now, wants)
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
		Plan: c.plan, ID: c.id, Now: c.survey, Created: slices.Clone(c.created), Rounds: c.rounds}
}
