package recovery_test

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/recovery"
)

// Each page is a story: a cluster of which some stores are lost, and what becomes of its
// regions. The peer of region R on store S is R0S.
//
//	stores 1 2 3=away                       which stores there are; those that are away are silent
//	restored 2                              store 2 was once restored
//	unelectable 7                           no forced election of region 7 ends
//	whole                                   the keys that the story does not name have no region
//	drop 1 7                                store 1 no longer reports region 7
//	known 7 a-m 1/2 1 2 3                   a region as the scheduler has it: range, epoch, stores
//	replica 1 7 a-m 1/2 1 2 3L log=6/10 commit=9 [state=Merging into=8] [old|silent|dissolving] [forced]
//	                                        what store 1 has of region 7;
//	                                        L learns, I enters, D is demoted
//	begin lost=(3,4) [auto]                 some stores are given up
//	beat                                    every store reports once, hears what is wanted and does it
//	deaf N                                  every store, but what store N is told is lost
//	carry [plan=ID]                         the plan is to be carried out; without: the newest
//	prepare [floor=N]                       the lost stores were removed
//	later 5m [awake] / status               awake: the stores that are up stay so
func TestStories(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		w := &world{now: time.Unix(1_700_000_000, 0), ctl: &recovery.Controller{}, replicas: map[uint64][]*pdpb.PeerReport{}, steps: map[uint64]uint64{}}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			w.t = t
			w.out.Reset()
			w.run(d)
			if w.out.Len() == 0 {
				return "ok\n"
			}
			return w.out.String()
		})
	})
}

type world struct {
	t        *testing.T
	out      strings.Builder
	now      time.Time
	ctl      *recovery.Controller
	stores   []*cluster.Store
	known    []*metapb.Region
	replicas map[uint64][]*pdpb.PeerReport // by store
	steps    map[uint64]uint64             // that each store has done

	restored []uint64 // stores

	unelectable   uint64 // a region
	wholeKeySpace bool   // keys that the story does not name belong to no region
}

func (w *world) sayf(format string, args ...any) { fmt.Fprintf(&w.out, format+"\n", args...) }

func (w *world) view() *cluster.View {
	v, err := cluster.NewView(w.now, 3, w.stores)
	require.NoError(w.t, err)
	return v
}

func (w *world) run(d *datadriven.TestData) {
	var words []string
	for _, a := range d.CmdArgs {
		if len(a.Vals) == 0 {
			words = append(words, a.Key)
		}
	}
	switch d.Cmd {
	case "stores":
		w.stores = nil
		for _, a := range d.CmdArgs {
			s := &cluster.Store{Meta: &metapb.Store{Id: w.number(a.Key)}, Seen: w.now}
			if len(a.Vals) > 0 {
				s.Seen = w.now.Add(-time.Minute)
			}
			w.stores = append(w.stores, s)
		}
	case "unelectable":
		w.unelectable = w.number(words[0])
	case "whole":
		w.wholeKeySpace = true
	case "restored":
		w.restored = append(w.restored, w.number(words[0]))
	case "drop":
		w.drop(w.number(words[0]), w.number(words[1]))
	case "known":
		w.known = append(w.known, w.region(words))
	case "replica":
		w.replica(d, words)
	case "begin":
		w.fillKeySpace()
		var lost []uint64
		d.MaybeScanArgs(w.t, "lost", &lost)
		w.refused(w.ctl.Begin(w.view(), lost, d.HasArg("auto")))
	case "beat":
		w.beat(0)
	case "deaf":
		w.beat(w.number(words[0]))
	case "carry":
		id := w.ctl.Status(w.now).ID
		d.MaybeScanArgs(w.t, "plan", &id)
		w.refused(w.ctl.Carry(w.view(), id))
	case "prepare":
		lost, ids, due := w.ctl.Due()
		w.sayf("remove %v: %v", lost, due)
		_, _, again := w.ctl.Due()
		require.False(w.t, again)
		var floor uint64
		d.MaybeScanArgs(w.t, "floor", &floor)
		w.ctl.SetFloor(floor)
		allocated := make([]uint64, ids)
		for i := range allocated {
			allocated[i] = 1001 + uint64(i)
		}
		w.ctl.Prepared(w.view(), allocated)
	case "later":
		span, err := time.ParseDuration(words[0])
		require.NoError(w.t, err)
		for _, s := range w.stores {
			if d.HasArg("awake") && s.Health(w.now) == cluster.Up {
				s.Seen = w.now.Add(span)
			}
		}
		w.now = w.now.Add(span)
	case "status":
		w.status()
	default:
		d.Fatalf(w.t, "unknown command")
	}
}

// fillKeySpace gives the keys before and after those of the story, and between them, to regions on a
// store that takes no part.
func (w *world) fillKeySpace() {
	if w.wholeKeySpace {
		return
	}
	for i, r := range recovery.Take(nil, w.replicas, w.known).Gone {
		if r.Id == 0 {
			r.Id, r.Peers = uint64(9000+i), []*metapb.Peer{{Id: 1, StoreId: 99}}
			w.known = append(w.known, r)
		}
	}
}

func (w *world) number(text string) uint64 {
	n, err := strconv.ParseUint(text, 10, 64)
	require.NoError(w.t, err)
	return n
}

func (w *world) refused(err error) {
	if err != nil {
		w.sayf("%v", err)
		require.True(w.t, errors.As(err, new(*recovery.Refused)) || errors.As(err, new(*cluster.StoreNotFound)))
	}
}

// region reads "7 a-m 1/2 1 2 3L".
func (w *world) region(words []string) *metapb.Region {
	r := &metapb.Region{Id: w.number(words[0]), RegionEpoch: &metapb.RegionEpoch{}}
	from, to, _ := strings.Cut(words[1], "-")
	r.StartKey, r.EndKey = []byte(from), []byte(to)
	_, err := fmt.Sscanf(words[2], "%d/%d", &r.RegionEpoch.ConfVer, &r.RegionEpoch.Version)
	require.NoError(w.t, err)
	for _, word := range words[3:] {
		if word == "old" || word == "silent" || word == "forced" || word == "dissolving" {
			continue
		}
		role := map[byte]metapb.PeerRole{'L': metapb.PeerRole_Learner, 'I': metapb.PeerRole_IncomingVoter, 'D': metapb.PeerRole_DemotingVoter}[word[len(word)-1]]
		store := w.number(strings.TrimRight(word, "LID"))
		r.Peers = append(r.Peers, &metapb.Peer{Id: r.Id*100 + store, StoreId: store, Role: role})
	}
	return r
}

func (w *world) replica(d *datadriven.TestData, words []string) {
	p := &pdpb.PeerReport{
		RaftState:   &raft_serverpb.RaftLocalState{HardState: &eraftpb.HardState{}},
		RegionState: &raft_serverpb.RegionLocalState{Region: w.region(words[1:])},
	}
	var log, state string
	d.ScanArgs(w.t, "log", &log)
	_, err := fmt.Sscanf(log, "%d/%d", &p.RaftState.HardState.Term, &p.RaftState.LastIndex)
	require.NoError(w.t, err)
	d.MaybeScanArgs(w.t, "commit", &p.RaftState.HardState.Commit)
	d.MaybeScanArgs(w.t, "state", &state)
	p.RegionState.State = raft_serverpb.PeerState(raft_serverpb.PeerState_value[state])
	if d.HasArg("old") {
		extpb.PeerReport(p).AddOldCopy(true)
	}
	if d.HasArg("silent") {
		extpb.PeerReport(p).AddSilent(true)
	}
	if d.HasArg("dissolving") {
		extpb.PeerReport(p).AddSilent(true)
		extpb.PeerReport(p).AddDissolving(true)
	}
	if target := new(metapb.Region); d.MaybeScanArgs(w.t, "into", &target.Id) {
		p.RegionState.MergeState = &raft_serverpb.MergeState{Target: target}
	}
	p.IsForceLeader = d.HasArg("forced")
	store := w.number(words[0])
	w.replicas[store] = append(w.replicas[store], p)
}

// beat has every store that is there report, and do what it is told.
func (w *world) beat(deaf uint64) {
	for _, s := range w.stores {
		id := s.Meta.Id
		if s.Health(w.now) != cluster.Up {
			continue
		}
		report := &pdpb.StoreReport{Step: w.steps[id]}
		extpb.StoreReport(report).AddRestored(slices.Contains(w.restored, id))
		for _, p := range w.replicas[id] {
			clone := *p
			report.PeerReports = append(report.PeerReports, &clone)
		}
		plan := w.ctl.Hear(w.now, id, report, func() []*metapb.Region { return w.known })
		if plan == nil || id == deaf {
			continue
		}
		w.steps[id] = plan.Step
		w.obey(id, plan)
	}
}

func (w *world) obey(store uint64, plan *pdpb.RecoveryPlan) {
	fields := extpb.RecoveryPlan(plan)
	for _, p := range w.replicas[store] {
		r := p.RegionState.Region
		if slices.Contains(fields.FloorRegions().All(), r.Id) && extpb.PeerReport(p).AppliedFloor() == 0 && p.IsForceLeader {
			w.sayf("store %d: region %d gets floor %d", store, r.Id, fields.Floor())
			extpb.PeerReport(p).AddAppliedFloor(fields.Floor())
		}
		if slices.Contains(plan.GetForceLeader().GetEnterForceLeaders(), r.Id) && r.Id != w.unelectable {
			w.sayf("store %d: region %d leads without %v", store, r.Id, plan.ForceLeader.FailedStores)
			p.IsForceLeader, p.XXX_unrecognized = true, nil
			p.RegionState = &raft_serverpb.RegionLocalState{Region: r} // an older copy leaves its quarantine
		}
		for _, d := range plan.Demotes {
			if d.RegionId != r.Id {
				continue
			}
			next := &metapb.Region{Id: r.Id, StartKey: r.StartKey, EndKey: r.EndKey, RegionEpoch: &metapb.RegionEpoch{ConfVer: r.RegionEpoch.ConfVer + 1, Version: r.RegionEpoch.Version}}
			for _, q := range r.Peers {
				role := q.Role
				if slices.ContainsFunc(d.FailedVoters, func(lost *metapb.Peer) bool { return lost.Id == q.Id }) {
					role = metapb.PeerRole_Learner
				}
				next.Peers = append(next.Peers, &metapb.Peer{Id: q.Id, StoreId: q.StoreId, Role: role})
			}
			w.sayf("store %d: region %d demotes %d", store, r.Id, len(d.FailedVoters))
			p.RegionState, p.IsForceLeader = &raft_serverpb.RegionLocalState{Region: next}, false
		}
	}
	sources := fields.Sources().All()
	for i, r := range plan.Creates {
		how := "empty"
		if i < len(sources) && sources[i] != 0 {
			how = fmt.Sprint("with the rows of region ", sources[i])
			w.drop(store, sources[i])
		}
		w.sayf("store %d: region %d begins %s, %s to %s, version %d", store, r.Id, how, r.StartKey, r.EndKey, r.RegionEpoch.Version)
		p := &pdpb.PeerReport{
			RaftState:   &raft_serverpb.RaftLocalState{HardState: &eraftpb.HardState{}},
			RegionState: &raft_serverpb.RegionLocalState{Region: r},
		}
		extpb.PeerReport(p).AddAppliedFloor(fields.Floor())
		w.replicas[store] = append(w.replicas[store], p)
	}
	for _, id := range plan.Tombstones {
		w.sayf("store %d: region %d is removed", store, id)
		w.drop(store, id)
	}
}

func (w *world) drop(store, id uint64) {
	w.replicas[store] = slices.DeleteFunc(w.replicas[store], func(p *pdpb.PeerReport) bool { return p.RegionState.Region.Id == id })
}

func (w *world) status() {
	s := w.ctl.Status(w.now)
	w.sayf("%s, lost %v, waits for %v", s.Stage, s.Lost, s.Waiting)
	if s.Why != "" {
		w.sayf("why: %s", s.Why)
	}
	if s.Plan == nil {
		return
	}
	for _, r := range s.Plan.Regions {
		w.sayf("region %d: store %d leads, log to %d/%d, committed %d; left %v, old %v, lost %d", r.Meta.Id, r.Leader.StoreId, r.Term, r.Last, r.Commit, r.Left, r.Old, len(r.Lost))
		if r.Ahead != 0 {
			w.sayf("  store %d has more", r.Ahead)
		}
	}
	for _, r := range s.Plan.Rebuilt {
		w.sayf("region %d: rebuilt on store %d, %s to %s, quarantined %v: %s", r.Meta.Id, r.Store, r.Meta.StartKey, r.Meta.EndKey, r.Quarantined, r.Why)
	}
	for _, r := range s.Plan.Gone {
		w.sayf("region %d: nothing is left, %s to %s", r.Id, r.StartKey, r.EndKey)
	}
	for _, r := range s.Plan.Stuck {
		w.sayf("region %d: stuck: %s", r.Region, r.Why)
	}
	w.sayf("%d regions have a majority; outdated %v", s.Plan.Healthy, s.Plan.Outdated(w.known))
}
