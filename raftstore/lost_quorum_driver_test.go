package raftstore_test

import (
	"maps"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/region"
	model "github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/recovery"
)

// This file connects the scheduler's recovery to manual stores, and judges the result.

const (
	recoveryFloor = 7000
	enoughRounds  = 1500 // for a recovery that has to give up on a forced leader
)

func isTombstone(m *raft_serverpb.RaftMessage) bool { return m.IsTombstone }

// recoverFrom runs recoveries until one finishes without a skipped region, as an operator would. Some
// are abandoned midway, as by a scheduler that fails. seen counts what the plans have needed.
func (l *losing) recoverFrom(lost []uint64, seen map[string]int) {
	available := l.keysOnSurvivors()
	var announced []*metapb.Region // the ranges of which a plan says that remaining rows are lost

	var status recovery.Status
	for attempt := 0; ; attempt++ {
		rounds := enoughRounds
		if attempt == 0 && l.rng.IntN(3) == 0 {
			rounds = 2 + l.rng.IntN(12)
		}
		status = l.runRecovery(lost, rounds)

		announced = append(announced, status.Plan.Gone...)
		for _, r := range status.Plan.Regions {
			if r.Ahead != 0 {
				announced = append(announced, r.Meta)
			}
		}
		countPlan(status, seen)

		if status.Stage == recovery.Finished && len(status.Now.Stuck) == 0 {
			break
		}
		if attempt == 3 || rounds == enoughRounds && status.Stage != recovery.Finished {
			l.t.Logf("lost %v: %s %s; left to do: %v, %v", lost, status.Stage, status.Why, status.Now.Affected(), status.Now.Stuck)
			l.await("the end of the recovery", func() bool { return false })
		}
		l.tick(400)
	}

	available = slices.DeleteFunc(available, func(key string) bool {
		return slices.ContainsFunc(announced, func(r *metapb.Region) bool { return region.Contains(r, []byte(key)) })
	})

	if l.rng.IntN(2) == 0 {
		l.requireRecovered(available)
	}

	// A recovered region must survive a crash at once. Any other may owe its majority to a change of
	// members whose commit index only the next write makes durable.
	for _, letter := range firstLetters {
		holds := func(r *metapb.Region) bool { return region.Contains(r, []byte{byte(letter)}) }
		if !slices.ContainsFunc(status.Plan.Affected(), holds) {
			l.awaitWrite(string(letter) + "-before")
		}
	}
	for _, n := range l.survivors() {
		l.crash(n, l.rng.Uint64())
	}
	l.requireRecovered(available)
}

func countPlan(status recovery.Status, seen map[string]int) {
	seen["forced"] += len(status.Plan.Regions)
	seen["empty"] += len(status.Plan.Gone)
	seen["skipped"] += len(status.Plan.Stuck)
	seen["new regions"] += len(status.Created)
	for _, r := range status.Plan.Rebuilt {
		seen[r.Why]++
	}
}

func (l *losing) survivors() []*manualNode {
	return slices.DeleteFunc(slices.Clone(l.nodes), func(n *manualNode) bool { return n.store == nil })
}

// runRecovery runs one recovery for at most a number of rounds. Commands get lost, and stores crash.
func (l *losing) runRecovery(lost []uint64, rounds int) recovery.Status {
	var stores []*model.Store
	for _, n := range l.nodes {
		s := &model.Store{Meta: &metapb.Store{Id: n.id}, Seen: l.now}
		if n.store == nil {
			s.Seen = l.now.Add(-time.Hour)
		}
		stores = append(stores, s)
	}
	view, err := model.NewView(l.now, 3, stores)
	require.NoError(l.t, err)

	var c recovery.Controller
	require.NoError(l.t, c.Begin(view, lost, true))
	steps := map[uint64]uint64{}
	for round := 0; round < rounds && c.Status(l.now).Stage != recovery.Finished || c.Status(l.now).Plan == nil; round++ {
		for _, n := range l.survivors() {
			plan := c.Hear(l.now, n.id, n.store.StoreReport(steps[n.id]), l.knownRegions)
			l.prepare(&c, view)
			l.follow(n, plan)
			steps[n.id] = plan.GetStep()
		}
		l.tick(1 + l.rng.IntN(4))
		l.requireNoPartialPast()
	}
	return c.Status(l.now)
}

func (l *losing) prepare(c *recovery.Controller, view *model.View) {
	_, count, due := c.Due()
	if !due {
		return
	}
	ids := make([]uint64, count)
	for i := range ids {
		ids[i] = l.ids.next()
	}
	c.SetFloor(recoveryFloor)
	c.Prepared(view, ids)
}

func (l *losing) follow(n *manualNode, plan *pdpb.RecoveryPlan) {
	if plan == nil || l.rng.IntN(10) == 0 {
		return
	}
	n.store.Recover(plan)

	if l.rng.IntN(40) == 0 {
		for range l.rng.IntN(12) {
			n.store.StepLoop(l.rng.IntN(8))
		}
		l.crash(n, l.rng.Uint64())
	}
}

// knownRegions returns the regions as their leaders have last reported them.
func (l *losing) knownRegions() (known []*metapb.Region) {
	for _, heartbeat := range l.ids.regions {
		r := heartbeat.Region
		replaces := func(k *metapb.Region) bool { return k.Id == r.Id || region.Overlap(k, r) }
		isNewer := func(k *metapb.Region) bool { return replaces(k) && k.RegionEpoch.Version > r.RegionEpoch.Version }
		if !slices.ContainsFunc(known, isNewer) {
			known = append(slices.DeleteFunc(known, replaces), r)
		}
	}
	return known
}

// served returns a view of every region that serves reads now.
func (l *losing) served() (views []*raftstore.Snapshot) {
	waiting := true
	for _, n := range l.survivors() {
		for _, r := range n.store.Regions() {
			n.store.SubmitRead(refTo(r), raftstore.Read{}, func(view *raftstore.Snapshot, err error) {
				if err == nil && waiting {
					views = append(views, view)
				} else if err == nil {
					view.Close()
				}
			})
		}
	}
	l.run()
	waiting = false
	return views
}

func (l *losing) has(view *raftstore.Snapshot, key string) bool {
	_, found, err := view.Get(engine.Raw, []byte(key))
	require.NoError(l.t, err)
	return found
}

// requireNoPartialPast checks that no key is served twice, and that a region which lacks an
// acknowledged key serves only with the floor.
func (l *losing) requireNoPartialPast() {
	views := l.served()
	for i, view := range views {
		defer view.Close()
		for _, other := range views[:i] {
			require.False(l.t, region.Overlap(view.Region(), other.Region()), "%v and %v both serve", view.Region(), other.Region())
		}
		for _, key := range slices.Sorted(maps.Keys(l.written)) {
			if l.written[key] && region.Contains(view.Region(), []byte(key)) && !l.has(view, key) {
				require.EqualValues(l.t, recoveryFloor, view.Floor(), "%v has lost %s", view.Region(), key)
			}
		}
	}
}

func (l *losing) awaitWrite(key string) {
	l.await("a write to "+key, func() bool { return *l.putTo(key, "v") == answer{given: true} })
}

// requireRecovered checks that every range takes a write, that the available keys can be read, and
// that every row belongs to a region.
func (l *losing) requireRecovered(available []string) {
	for _, letter := range firstLetters {
		key := string(letter) + "-after"
		l.awaitWrite(key)
		available = append(available, key)
	}
	l.requireNoPartialPast()

	views := l.served()
	for _, key := range available {
		holds := func(view *raftstore.Snapshot) bool {
			return region.Contains(view.Region(), []byte(key)) && l.has(view, key)
		}
		require.True(l.t, slices.ContainsFunc(views, holds), "a remaining store had %s", key)
	}
	for _, view := range views {
		view.Close()
	}
	for _, n := range l.survivors() {
		require.NoError(l.t, n.failed)
		requireRowsCovered(l.t, n)
	}
}
