package canstop

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/inspectpb"
)

const regionID = 7

// scene checks store 1 of five healthy stores. It leads the only region.
type scene struct{ StoreCheck }

// newScene takes a letter for each replica: voter, learner, incoming or demoting.
func newScene(roles string) *scene {
	meta := &metapb.Region{Id: regionID, RegionEpoch: &metapb.RegionEpoch{ConfVer: 5}}
	for i, letter := range roles {
		role := map[rune]metapb.PeerRole{'l': metapb.PeerRole_Learner, 'i': metapb.PeerRole_IncomingVoter, 'd': metapb.PeerRole_DemotingVoter}[letter]
		meta.Peers = append(meta.Peers, &metapb.Peer{Id: uint64(11 + i), StoreId: uint64(1 + i), Role: role})
	}

	survey := func() Survey {
		s, all := make(Survey), []uint64{1, 2, 3, 4, 5}
		for _, id := range all {
			s[id] = &inspectpb.SurveyResponse{Ready: true, Reached: except(all, id)}
		}
		for _, p := range meta.Peers {
			state := &inspectpb.ReplicaResponse{PeerId: p.Id, Role: "follower", Commit: 100, Applied: 100, ConfVer: 5}
			s[p.StoreId].Replicas = map[uint64]*inspectpb.ReplicaResponse{regionID: state}
		}
		s[1].Replicas[regionID].Role = "leader"
		return s
	}
	regions := []Region{{Meta: meta, Problems: map[uint64]string{}}}
	return &scene{StoreCheck{Store: 1, Replicas: 3, Regions: regions, First: survey(), Second: survey()}}
}

func (s *scene) replica(store uint64) *inspectpb.ReplicaResponse {
	return s.Second[store].Replicas[regionID]
}

func (s *scene) cut(from, to uint64) { s.Second[from].Reached = except(s.Second[from].Reached, to) }

func (s *scene) plan(voters ...uint64) { s.Regions[0].Planned = [][]uint64{voters} }

func (s *scene) kill(store uint64) {
	delete(s.First, store)
	delete(s.Second, store)
	for from := range s.Second {
		s.cut(from, store)
	}
}

func TestStores(t *testing.T) {
	const yes = ""
	for _, c := range []struct {
		name, roles string
		change      func(*scene)
		reason      string
	}{
		{"healthy", "vvv", func(*scene) {}, yes},
		{"another is dead", "vvv", func(s *scene) { s.kill(3) }, "store 3 does not respond"},
		{"an unrelated one is dead", "vvv", func(s *scene) { s.kill(4) }, yes},
		{"another has just started", "vvv", func(s *scene) { s.Second[3].Ready = false }, "store 3 is starting"},
		{"another is behind", "vvv", func(s *scene) { s.replica(3).Commit, s.replica(3).Applied = 99, 99 }, "store 3 has not caught up"},
		{"writes continue", "vvv", func(s *scene) { s.replica(1).Commit = 5000 }, yes},
		{"another is quarantined", "vvv", func(s *scene) { s.replica(3).Role = "quarantined" }, "quarantined"},
		{"another has an older replica", "vvv", func(s *scene) { s.replica(3).PeerId = 3 }, "store 3 lacks"},
		{"the scheduler knows a problem", "vvv", func(s *scene) { s.Regions[0].Problems[2] = "is damaged" }, "store 2 is damaged"},
		{"the scheduler is out of date", "lvv", func(s *scene) { s.replica(2).ConfVer++ }, "has not reported"},
		{"the followers are cut", "vvv", func(s *scene) { s.cut(3, 2) }, "store 3 has no contact with store 2"},
		{"the cut was reported", "vvv", func(s *scene) { s.Separate = func(a, b uint64) bool { return a*b == 2*3 } }, "no contact"},

		{"it is dead", "vvv", func(s *scene) { s.kill(1); s.cut(2, 3) }, yes},
		{"only the scheduler misses it", "vvv", func(s *scene) { delete(s.Second, 1); s.cut(2, 3) }, "may only be cut off"},
		{"its commit index is unknown", "vvv", func(s *scene) { delete(s.First, 1); delete(s.Second, 1) }, "no leader"},
		{"it may serve with another", "vvv", func(s *scene) { s.kill(1); s.kill(2) }, "may only be cut off"},

		{"one of five is dead", "vvvvv", func(s *scene) { s.kill(5) }, yes},
		{"one of four is dead", "vvvv", func(s *scene) { s.kill(4) }, "no majority"},
		{"one cut among five", "vvvvv", func(s *scene) { s.cut(2, 3) }, yes},
		{"two cuts among five", "vvvvv", func(s *scene) { s.cut(2, 3); s.cut(4, 5) }, "no contact"},

		{"it is a learner", "lvvv", func(s *scene) { s.kill(4) }, yes},
		{"a learner has no vote", "vvvl", func(s *scene) { s.kill(3) }, "no majority"},
		{"joint", "vvdi", func(*scene) {}, yes},
		{"joint without the old majority", "vvdi", func(s *scene) { s.kill(3) }, "no majority"},
		{"joint without the new majority", "vvdi", func(s *scene) { s.kill(4) }, "no majority"},

		{"a replica moves", "vvvl", func(s *scene) { s.plan(1, 2, 4); s.replica(4).Applied = 0 }, yes},
		{"a replica moves behind a cut", "vvv", func(s *scene) { s.plan(1, 2, 4); s.cut(2, 4) }, "no contact"},
		{"a replica is being removed", "vvv", func(s *scene) { s.plan(1, 2, 2) }, "its operator"},
		{"a replica is missing", "vv", func(*scene) {}, "fewer than 3 voters"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newScene(c.roles)
			c.change(s)
			v := s.Verdict()
			require.Equal(t, c.reason == yes, v.CanStop, v.Reason)
			require.Contains(t, v.Reason, c.reason)
			require.False(t, v.Permanent)
		})
	}
}

func TestTooFewReplicasAreNoReasonToWait(t *testing.T) {
	for _, roles := range []string{"v", "vv"} {
		s := newScene(roles)
		s.Replicas = len(roles)
		v := s.Verdict()
		require.True(t, v.Permanent && !v.CanStop)
		require.Contains(t, v.Advice, "max-replicas=3")
	}
}

func TestMembers(t *testing.T) {
	members := func(change func(c *Member)) (all []Member) {
		names := []string{"a", "b", "c"}
		for i, name := range names {
			all = append(all, Member{Name: name, MemberSurvey: MemberSurvey{ID: uint64(i + 1), CaughtUp: true, Reached: names}})
		}
		change(&all[2])
		return all
	}

	for reason, change := range map[string]func(*Member){
		"member c does not respond":             func(c *Member) { c.Problem = "does not respond" },
		"member c has not caught up":            func(c *Member) { c.CaughtUp = false },
		"member c has no contact with member b": func(c *Member) { c.Reached = []string{"a"} },
	} {
		require.Contains(t, CheckMember(1, members(change)).Reason, reason)
		require.True(t, CheckMember(3, members(change)).CanStop, reason)
		require.True(t, CheckMember(4, members(change)).CanStop, "a learner")
	}
	require.True(t, CheckMember(1, members(func(*Member) {})[:2]).Permanent)
}
