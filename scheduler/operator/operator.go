package operator

import (
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// Origin is the source and the priority of an operator. An operator replaces one with a
// lower Origin.
type Origin uint8

// The origins.
const (
	Balance Origin = iota // even load
	Repair                // replicas that are missing, lost or too many
	User                  // a user's request
)

// String returns the origin's name.
func (o Origin) String() string {
	switch o {
	case Repair:
		return "repair"
	case User:
		return "user"
	}
	return "balance"
}

// Status is an operator's state.
type Status uint8

// The statuses. All but Running are final.
const (
	Running  Status = iota
	Success         // all steps are done
	Timeout         // a step took too long
	Failed          // a store rejected a step permanently
	Canceled        // impossible, overtaken by other changes, or canceled by a user
	Replaced        // by an operator of higher priority
)

// String returns the status's name, which is PD's where PD has one.
func (s Status) String() string {
	return [...]string{"RUNNING", "SUCCESS", "TIMEOUT", "FAILED", "CANCEL", "REPLACE"}[s]
}

// Operator is the list of steps that changes one region.
type Operator struct {
	Name    string // for example add-peer or merge-region
	Then    string // an optional note on how the scheduler treats the region afterwards
	Origin  Origin
	By, Why string // the checker or scheduler that made it, and its reason
	Region  uint64
	Also    uint64 // a second region that the operator holds, or 0
	Steps   []Step

	// Replaces means that the operator replaces a faulty replica, such as one on a store that is down.
	Replaces bool

	confVer, leader uint64 // of the region when it was made; leader is a store

	// The progress. Only the controller changes it.
	at               int // the step in progress
	began, stepBegan time.Time
	sent             time.Time // the newest command
	mark             uint64    // matches a rejection to this step's commands; 0 before the first
	hitch            string    // why the leader temporarily rejected the newest command
	missing          time.Time // since when the region is unknown
	start            []byte    // where the region began when it was seen last
	status           Status
	ended            time.Time
	end              string // why it ended, when not by success
}

func newOperator(name string, r *cluster.Region, steps ...Step) *Operator {
	return &Operator{Name: name, Region: r.ID(), Steps: steps,
		confVer: r.Meta.RegionEpoch.ConfVer, leader: r.Leader.GetStoreId(), start: r.Meta.StartKey}
}

// regions returns the regions that the operator holds.
func (o *Operator) regions() []uint64 {
	if o.Also != 0 {
		return []uint64{o.Region, o.Also}
	}
	return []uint64{o.Region}
}

// advance skips the completed steps and reports whether all are done.
func (o *Operator) advance(r *cluster.Region, now time.Time) (all bool) {
	for o.at < len(o.Steps) && o.Steps[o.at].done(r) {
		o.at++
		o.stepBegan, o.sent, o.mark, o.hitch = now, time.Time{}, 0, ""
	}
	return o.at == len(o.Steps)
}

// overtaken returns an error if the region's replicas were changed from outside: its
// configuration version is higher than the steps so far explain.
func (o *Operator) overtaken(r *cluster.Region) error {
	expected := o.confVer
	for _, s := range o.Steps[:o.at] {
		expected += s.confChanges()
	}
	switch s := o.Steps[o.at].(type) { // some steps raise the version before they are done
	case *Merge:
		expected += s.confChanges()
	case *AddLearner:
		if r.PeerByID(s.Peer.Id) != nil {
			expected += s.confChanges()
		}
	case *TransferLeader: // Raft leaves a joint configuration by itself, and may do so first
		if o.at+1 < len(o.Steps) {
			if leave, next := o.Steps[o.at+1].(*LeaveJoint); next && leave.done(r) {
				expected += leave.confChanges()
			}
		}
	case *PromoteLearner, *DemoteVoter, *RemovePeer, *EnterJoint, *LeaveJoint, *Split:
		// not done means nothing has happened
	}
	if now := r.Meta.RegionEpoch.ConfVer; now > expected {
		return impossible("the region was changed meanwhile: its configuration version is %d, not %d", now, expected)
	}
	return nil
}

// targetsAnswer returns an error if a store that still has to receive the region is silent.
func (o *Operator) targetsAnswer(v *cluster.View) error {
	adds, _ := o.stores()
	for _, store := range adds {
		if err := storeAnswers(v, store); err != nil {
			return err
		}
	}
	return nil
}

// silentFirst returns an error if the current step removes a sound voter while another is silent.
func (o *Operator) silentFirst(v *cluster.View, r *cluster.Region) error {
	s, removes := o.Steps[o.at].(*RemovePeer)
	if !removes || r.PeerByID(s.Peer.Id).GetRole() == metapb.PeerRole_Learner || v.Damaged(s.Peer) || !answers(v, r, s.Peer) {
		return nil
	}
	for _, store := range voters(r) {
		if !r.LeadsOn(store) && !answers(v, r, r.Peer(store)) {
			return impossible("the replica on store %d does not answer, and must be removed first", store)
		}
	}
	return nil
}

// refused reports whether a report rejects the current step.
func (o *Operator) refused(r *cluster.Region) bool {
	return r.Refusal != nil && r.Refusal.Mark == o.mark
}

// merged reports whether a merge has made the region part of its neighbour.
func (o *Operator) merged(v *cluster.View) bool {
	m, ok := o.Steps[o.at].(*Merge)
	if !ok {
		return false
	}
	r := v.RegionAt(o.start)
	return r != nil && r.ID() == m.Into
}

// Record is a copy of an operator's state, for display.
type Record struct {
	Name, Then   string
	By, Why      string
	Origin       Origin
	Region, Also uint64
	Stores       []uint64 // that gain or lose a replica or the leadership
	Steps        []string
	OnlyLeader   bool // no step changes the replicas or the range
	Replaces     bool // as in Operator
	At           int  // steps done
	Status       Status
	Began, Ended time.Time // Ended is zero while it runs
	End          string    // why it ended
	Hitch        string    // why the store temporarily rejects the current step, if it does
}

func (o *Operator) record() Record {
	r := Record{
		Name: o.Name, Then: o.Then, By: o.By, Why: o.Why, Origin: o.Origin, Region: o.Region, Also: o.Also,
		At: o.at, Status: o.status, Began: o.began, Ended: o.ended, End: o.end, Hitch: o.hitch, Replaces: o.Replaces,
	}
	r.Stores = slices.Concat(changedStores(o.Steps))
	for _, s := range o.Steps {
		r.Steps = append(r.Steps, s.String())
		if transfer, ok := s.(*TransferLeader); ok {
			r.Stores, r.OnlyLeader = append(r.Stores, o.leader, transfer.ToStore), len(o.Steps) == 1
		}
	}
	return r
}
