package canstop

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/pb/inspectpb"
)

// Survey holds the stores that have responded, by id.
type Survey map[uint64]*inspectpb.SurveyResponse

// Region is a region as the scheduler knows it.
type Region struct {
	Meta     *metapb.Region
	Planned  [][]uint64        // the stores of each set of voters that its operator will create
	Problems map[uint64]string // by store, as in "waits for a snapshot"
}

// Voters returns the stores of the voters. The two sets differ in a joint configuration.
func (r *Region) Voters() (outgoing, incoming []uint64) {
	for _, p := range r.Meta.Peers {
		if p.Role == metapb.PeerRole_Voter || p.Role == metapb.PeerRole_DemotingVoter {
			outgoing = append(outgoing, p.StoreId)
		}
		if p.Role == metapb.PeerRole_Voter || p.Role == metapb.PeerRole_IncomingVoter {
			incoming = append(incoming, p.StoreId)
		}
	}
	return outgoing, incoming
}

// Stores returns the stores of all present and planned voters.
func (r *Region) Stores() []uint64 { return union(r.sets()...) }

func (r *Region) sets() [][]uint64 {
	outgoing, incoming := r.Voters()
	sets := [][]uint64{outgoing, incoming}
	for _, set := range r.Planned {
		sets = append(sets, union(set)) // a step that has just been taken adds its voter again
	}
	return sets
}

// StoreCheck is the input of the decision about one store.
type StoreCheck struct {
	Store    uint64
	Replicas int      // replication.max-replicas
	Regions  []Region // at least those with a present or planned replica on the store

	First, Second Survey

	// Separate reports whether the scheduler knows that the link between two stores is broken. One
	// heartbeat that gets through does not overrule that. It may be nil.
	Separate func(a, b uint64) bool
}

// Verdict decides whether the store can stop.
func (c *StoreCheck) Verdict() Verdict {
	var first Verdict
	failed := 0
	for i := range c.Regions {
		switch v := c.region(&c.Regions[i]); {
		case v.Permanent:
			return v
		case !v.CanStop:
			if failed == 0 {
				first = v
			}
			failed++
		}
	}

	if failed == 0 {
		return Verdict{CanStop: true}
	}
	if failed > 1 {
		first.Reason += fmt.Sprintf("; %d regions fail the check", failed)
	}
	if !c.responds(c.Store) {
		first.Reason += fmt.Sprintf("; store %d does not respond either, but may only be cut off", c.Store)
		first.Advice = "see whether its process runs; if it has ended, start it without this check"
	}
	return first
}

func (c *StoreCheck) region(r *Region) Verdict {
	id, stores := r.Meta.Id, r.Stores()
	var commit uint64
	led := false
	for _, store := range union(stores, []uint64{c.Store}) {
		before, now := c.First[store].GetReplicas()[id], c.Second[store].GetReplicas()[id]
		if now.GetConfVer() > r.Meta.GetRegionEpoch().GetConfVer() {
			return Verdict{Reason: fmt.Sprintf("region %d has changed its replicas, and has not reported that yet", id)}
		}

		commit = max(commit, before.GetCommit())
		led = led || before.GetRole() == "leader" || now.GetRole() == "leader"
	}
	if !slices.Contains(stores, c.Store) || c.isOut(r) {
		return Verdict{CanStop: true}
	}

	g := group{
		sets:    r.sets(),
		name:    func(store uint64) string { return fmt.Sprint("store ", store) },
		problem: func(store uint64) string { return c.problem(r, store, commit) },
		reaches: func(from, to uint64) bool { return c.reaches(from, to) && (c.Separate == nil || !c.Separate(from, to)) },
	}
	switch ok, obstacles := g.without(c.Store); {
	case !ok && len(obstacles) == 0:
		return c.tooFewVoters(r)
	case !ok:
		return Verdict{Reason: fmt.Sprintf("region %d would have no majority: %s", id, strings.Join(obstacles, ", "))}
	case !led: // only a leader is sure to know the commit index
		return Verdict{Reason: fmt.Sprintf("region %d has no leader that responds", id)}
	}
	return Verdict{CanStop: true}
}

func (c *StoreCheck) tooFewVoters(r *Region) Verdict {
	v := Verdict{Reason: fmt.Sprintf("region %d has fewer than 3 voters, so a majority needs every one", r.Meta.Id)}
	if len(r.Planned) > 0 {
		v.Reason = fmt.Sprintf("region %d has fewer than 3 voters before or after a step of its operator", r.Meta.Id)
	}
	if c.Replicas < minVoters {
		// The replicas may yet move off the store, but only while something moves them.
		v.Permanent = len(r.Planned) == 0
		v.Advice = "flotilla config set max-replicas=3 with three stores, or stop it anyway, and let its regions be unavailable until it is back"
	}
	return v
}

// problem says why a present or planned voter does not count, or returns "".
func (c *StoreCheck) problem(r *Region, store, commit uint64) string {
	s := c.Second[store]
	switch {
	case !c.responds(store):
		return "does not respond to the scheduler"
	case !s.Ready:
		return "is starting or stopping"
	case r.Problems[store] != "":
		return r.Problems[store]
	}

	i := slices.IndexFunc(r.Meta.Peers, func(p *metapb.Peer) bool { return p.StoreId == store })
	if i < 0 || r.Meta.Peers[i].Role == metapb.PeerRole_Learner {
		return "" // the operator promotes it only after it has caught up
	}

	switch state := s.Replicas[r.Meta.Id]; {
	case state.GetPeerId() != r.Meta.Peers[i].Id:
		return "lacks its replica"
	case state.Role != "leader" && state.Role != "follower":
		return "has a replica in the state " + state.Role
	case state.Applied < commit:
		return "has not caught up"
	}
	return ""
}

// isOut reports whether the store is certainly not part of a working majority of a region, so that
// stopping it changes nothing. Silence alone does not prove that: two stores of three may serve
// together while they are cut off from the third and from the scheduler.
func (c *StoreCheck) isOut(r *Region) bool {
	silent := func(store uint64) bool { return !c.responds(store) }
	return silent(c.Store) &&
		!slices.ContainsFunc(r.Stores(), func(store uint64) bool { return c.reaches(store, c.Store) }) &&
		!slices.ContainsFunc(r.sets(), func(set []uint64) bool { return majority(set, silent) })
}

func (c *StoreCheck) responds(store uint64) bool { return c.Second[store] != nil }

func (c *StoreCheck) reaches(from, to uint64) bool {
	return slices.Contains(c.Second[from].GetReached(), to)
}
