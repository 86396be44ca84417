package healthtest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/health"
)

// Case is one cluster.
type Case struct {
	Name    string
	State   health.State
	Summary string
	Healthy bool
	Counts  health.Counts
	Marked  []string // region, problem, leader's store, why
}

var now = time.Unix(1_700_000_000, 0)

// with3 is the state of a cluster with three replicas whose scheduler has led for a while.
func with3(stores string, regions ...*cluster.Region) health.State {
	return health.State{
		Now: now, Began: now.Add(-2 * time.Hour), Bootstrapped: true, Replicas: 3,
		Stores: parseStores(stores), Regions: slices.Values(regions),
	}
}

// early moves s to three seconds after the scheduler's election.
func early(s health.State) health.State {
	s.Began = now.Add(-3 * time.Second)
	return s
}

// parseStores reads "1 2x 3": x silent for an hour, s failed a probe, e stopping, o leaving,
// f disk full, r removed, n not heard since the scheduler began, g peer 10*id+7 is damaged.
func parseStores(words string) (list []*cluster.Store) {
	for word := range strings.FieldsSeq(words) {
		id := uint64(word[0] - '0')
		s := &cluster.Store{
			Meta:  &metapb.Store{Id: id, Address: fmt.Sprintf("10.0.0.%d:20160", id), LastHeartbeat: now.Add(-time.Second).UnixNano()},
			Seen:  now.Add(-time.Second),
			Stats: &pdpb.StoreStats{Capacity: 100, Available: 50},
		}
		for _, mark := range word[1:] {
			switch mark {
			case 'x':
				s.Seen = now.Add(-time.Hour)
				s.Meta.LastHeartbeat = s.Seen.UnixNano()
			case 's':
				s.Silent = now
			case 'e':
				s.Stats.IsStopping = true
			case 'o':
				s.Meta.State = metapb.StoreState_Offline
			case 'f':
				s.Stats.Available = 0
			case 'r':
				s.Meta.State = metapb.StoreState_Tombstone
			case 'n':
				s.Seen, s.Stats = now.Add(-3*time.Second), nil
			case 'g':
				s.Damaged = []uint64{10*id + 7}
			}
		}
		list = append(list, s)
	}
	return list
}

// region 7 on "1 2 3L" has peer 17 on store 1, which leads, and so on: L learner, I incoming and
// D demoting voter, p waits for a snapshot, d does not answer the leader. "-" in front: no leader.
func region(id uint64, start, end, words string) *cluster.Region {
	r := &cluster.Region{Meta: &metapb.Region{Id: id, StartKey: []byte(start), EndKey: []byte(end)}}
	words, leaderless := strings.CutPrefix(words, "- ")
	for word := range strings.FieldsSeq(words) {
		p := &metapb.Peer{StoreId: uint64(word[0] - '0')}
		p.Id = 10*p.StoreId + id
		for _, mark := range word[1:] {
			switch mark {
			case 'L':
				p.Role = metapb.PeerRole_Learner
			case 'I':
				p.Role = metapb.PeerRole_IncomingVoter
			case 'D':
				p.Role = metapb.PeerRole_DemotingVoter
			case 'p':
				r.PendingPeers = append(r.PendingPeers, p)
			case 'd':
				r.DownPeers = append(r.DownPeers, &pdpb.PeerStats{Peer: p, DownSeconds: 600})
			}
		}
		r.Meta.Peers = append(r.Meta.Peers, p)
	}
	if !leaderless {
		r.Leader, r.Seen = r.Meta.Peers[0], now.Add(-5*time.Minute) // it hibernates
	}
	return r
}

// seen sets the age of a region's last report, or of its split.
func seen(ago time.Duration, r *cluster.Region) *cluster.Region {
	r.Seen = now.Add(-ago)
	return r
}

// many returns n regions on stores 1, 2 and 3, except for the last.
func many(n int, last string) (list []*cluster.Region) {
	key := func(i int) string { return fmt.Sprintf("%05d", i) }
	for i := range n {
		list = append(list, region(uint64(100+i), key(i), key(i+1), "1 2 3"))
	}
	list[0].Meta.StartKey = nil
	list[n-1] = region(uint64(100+n-1), key(n-1), "", last)
	return list
}

// Cases returns the table.
func Cases() []Case {
	healthy := "healthy: %s, each with 3 replicas and a leader"
	return []Case{{
		Name: "well", State: with3("1 2 3", region(7, "", "", "1 2 3")),
		Summary: fmt.Sprintf(healthy, "3 stores up, 1 region"), Healthy: true, Counts: health.Counts{Stores: 3, Regions: 1},
	}, {
		Name:    "a store that is leaving counts until its replicas have moved",
		State:   with3("1 2 3 4o 5", region(7, "", "m", "1 2 4"), region(8, "m", "", "4 1 3 5Lp")),
		Summary: fmt.Sprintf(healthy, "5 stores up, 2 regions") + "; store 4 is leaving, with 2 replicas to move", Healthy: true,
		Counts: health.Counts{Stores: 5, StoresLeaving: 1, Regions: 2},
	}, {
		Name:    "two sets of voters while members change",
		State:   with3("1 2 3 4o 5", region(7, "", "", "1 2 4D 5I")),
		Summary: fmt.Sprintf(healthy, "5 stores up, 1 region") + "; store 4 is leaving, with 1 replica to move", Healthy: true,
		Counts: health.Counts{Stores: 5, StoresLeaving: 1, Regions: 1},
	}, {
		Name:    "each set of voters needs its majority",
		State:   with3("1 2 3x 4x 5", region(7, "", "", "1 2 5I 3D 4D")),
		Summary: "not well: 3 of 5 stores up; the only region has no leader; the only region has no majority",
		Counts:  health.Counts{Stores: 5, StoresDown: 2, Regions: 1, WithoutLeader: 1, WithoutMajority: 1},
		Marked:  []string{"7 no majority, led by 0: 3 of 3 replicas well, store 3 is down, store 4 is down"},
	}, {
		Name:    "learners do not vote",
		State:   with3("1 2 3 4x", region(7, "", "", "1 2 3 4L")),
		Summary: "not well: 3 of 4 stores up",
		Counts:  health.Counts{Stores: 4, StoresDown: 1, Regions: 1},
	}, {
		Name:    "nor do they make up for a voter",
		State:   with3("1 2 3x 4", region(7, "", "", "1 2 3 4L")),
		Summary: "not well: 3 of 4 stores up; the only region is short of replicas",
		Counts:  health.Counts{Stores: 4, StoresDown: 1, Regions: 1, Short: 1},
		Marked:  []string{"7 short of replicas, led by 1: 2 of 3 replicas well, store 3 is down"},
	}, {
		Name:    "two dead stores lead nothing",
		State:   with3("1 2 3 4x 5x", region(7, "", "g", "4 1 5"), region(8, "g", "m", "4 1 2"), region(9, "m", "", "1 4 5")),
		Summary: "not well: 3 of 5 stores up; 3 of 3 regions have no leader; 1 of 3 regions is short of replicas; 2 of 3 regions have no majority",
		Counts:  health.Counts{Stores: 5, StoresDown: 2, Regions: 3, WithoutLeader: 3, Short: 1, WithoutMajority: 2},
		Marked: []string{
			"7 no majority, led by 0: 1 of 3 replicas well, store 4 is down, store 5 is down",
			"9 no majority, led by 0: 1 of 3 replicas well, store 4 is down, store 5 is down",
			"8 no leader, led by 0: 2 of 3 replicas well, store 4 is down",
		},
	}, {
		Name:    "a store has just died",
		State:   with3("1 2 3s", region(7, "", "m", "1 2 3p"), region(8, "m", "", "3 1 2")),
		Summary: "not well: 2 of 3 stores up; 1 of 2 regions has no leader; 2 of 2 regions are short of replicas; store 3 does not answer",
		Counts:  health.Counts{Stores: 3, StoresDown: 1, Regions: 2, WithoutLeader: 1, Short: 2},
		Marked: []string{
			"8 no leader, led by 0: 2 of 3 replicas well, store 3 does not answer",
			"7 short of replicas, led by 1: 2 of 3 replicas well, store 3 does not answer",
		},
	}, {
		Name:    "a store has died together with the scheduler's leader",
		State:   early(with3("1 2 3ns", region(7, "", "", "1 2 3"))),
		Summary: "not well: 2 of 3 stores up; the only region is short of replicas; store 3 does not answer",
		Counts:  health.Counts{Stores: 3, StoresDown: 1, Regions: 1, Short: 1},
		Marked:  []string{"7 short of replicas, led by 1: 2 of 3 replicas well, store 3 does not answer"},
	}, {
		Name:    "full disks",
		State:   with3("1f 2f 3f", region(7, "", "", "1 2 3")),
		Summary: "not well: 3 of 3 stores up; a full disk rejects writes on stores 1, 2, 3",
		Counts:  health.Counts{Stores: 3, StoresFull: 3, Regions: 1},
	}, {
		Name:    "2,000 regions",
		State:   with3("1 2 3x 4", many(2000, "1 2 3")...),
		Summary: "not well: 3 of 4 stores up; 2000 of 2000 regions are short of replicas",
		Counts:  health.Counts{Stores: 4, StoresDown: 1, Regions: 2000, Short: 2000},
	}, {
		Name:    "the last of 2,000 regions",
		State:   with3("1 2 3 4", many(2000, "1 2d 3d")...),
		Summary: "not well: 4 of 4 stores up; 1 of 2000 regions has no leader; 1 of 2000 regions has no majority",
		Counts:  health.Counts{Stores: 4, Regions: 2000, WithoutLeader: 1, WithoutMajority: 1},
		Marked:  []string{"2099 no majority, led by 0: 1 of 3 replicas well, store 2 does not answer the leader, store 3 does not answer the leader"},
	}, {
		Name:    "damaged, and waiting for a snapshot",
		State:   with3("1 2g 3", region(7, "", "m", "1 2 3"), region(8, "m", "", "1 2 3p")),
		Summary: "not well: 3 of 3 stores up; 2 of 2 regions are short of replicas",
		Counts:  health.Counts{Stores: 3, Regions: 2, Short: 2},
		Marked: []string{
			"7 short of replicas, led by 1: 2 of 3 replicas well, store 2 has a damaged replica",
			"8 short of replicas, led by 1: 2 of 3 replicas well, store 3 waits for a snapshot",
		},
	}, {
		Name:    "a scheduler that has just begun",
		State:   early(with3("1n 2n 3", region(7, "", "m", "3 1 2"), region(8, "m", "", "- 1 2 3"))),
		Summary: "waiting for reports: the scheduler has just begun to lead; 1 of 3 stores and 1 of 2 regions have reported",
		Counts:  health.Counts{Stores: 3, Regions: 2},
	}, {
		Name:    "a scheduler that has just begun and has all reports",
		State:   early(with3("1 2 3", region(7, "", "", "3 1 2"))),
		Summary: fmt.Sprintf(healthy, "3 stores up, 1 region"), Healthy: true, Counts: health.Counts{Stores: 3, Regions: 1},
	}, {
		Name:    "a region that never reported",
		State:   with3("1 2 3", region(7, "", "", "- 1 2 3")),
		Summary: "not well: 3 of 3 stores up; the only region has no leader",
		Counts:  health.Counts{Stores: 3, Regions: 1, WithoutLeader: 1},
		Marked:  []string{"7 no leader, led by 0: 3 of 3 replicas well, no leader has reported"},
	}, {
		Name:    "the stores are up, and do not reach each other",
		State:   with3("1 2 3", seen(20*time.Minute, region(7, "", "", "1 2 3"))),
		Summary: "not well: 3 of 3 stores up; the only region has no leader",
		Counts:  health.Counts{Stores: 3, Regions: 1, WithoutLeader: 1},
		Marked:  []string{"7 no leader, led by 0: 3 of 3 replicas well, no leader has reported for 20m0s"},
	}, {
		Name: "a split has just made a region", State: with3("1 2 3", region(7, "", "m", "1 2 3"), seen(time.Second, region(8, "m", "", "- 1 2 3"))),
		Summary: fmt.Sprintf(healthy, "3 stores up, 2 regions"), Healthy: true, Counts: health.Counts{Stores: 3, Regions: 2},
	}, {
		Name:    "a split has made a region that elects no leader",
		State:   with3("1 2 3", region(7, "", "m", "1 2 3"), seen(time.Minute, region(8, "m", "", "- 1 2 3"))),
		Summary: "not well: 3 of 3 stores up; 1 of 2 regions has no leader",
		Counts:  health.Counts{Stores: 3, Regions: 2, WithoutLeader: 1},
		Marked:  []string{"8 no leader, led by 0: 3 of 3 replicas well, no leader has reported"},
	}, {
		Name:    "a store that is being restarted",
		State:   with3("1 2 3e", region(7, "", "", "1 2 3")),
		Summary: "not well: 2 of 3 stores up; the only region is short of replicas",
		Counts:  health.Counts{Stores: 3, StoresDown: 1, Regions: 1, Short: 1},
		Marked:  []string{"7 short of replicas, led by 1: 2 of 3 replicas well, store 3 is down"},
	}, {
		Name:    "a stopping store still leads the regions that it has not transferred",
		State:   with3("1e 2 3", region(7, "", "", "1 2 3")),
		Summary: "not well: 2 of 3 stores up; the only region is short of replicas",
		Counts:  health.Counts{Stores: 3, StoresDown: 1, Regions: 1, Short: 1},
		Marked:  []string{"7 short of replicas, led by 1: 2 of 3 replicas well, store 1 is down"},
	}, {
		Name:    "a region merged while the regions were read",
		State:   with3("1 2 3 4r", region(7, "", "m", "1 2 3"), region(8, "", "", "1 2 3")),
		Summary: fmt.Sprintf(healthy, "3 stores up, 2 regions"), Healthy: true, Counts: health.Counts{Stores: 3, Regions: 2},
	}, {
		Name:    "keys without a region",
		State:   with3("1 2 3", region(7, "b", "m", "1 2 3"), region(8, "n", "x", "1 2 3")),
		Summary: "not well: 3 of 3 stores up; no region is known for 3 ranges of keys",
		Counts:  health.Counts{Stores: 3, Regions: 2, Gaps: 3},
	}, {
		Name:    "a new cluster waits for its first region",
		State:   func() health.State { s := with3("1n 2n"); s.Bootstrapped = false; return s }(),
		Summary: "waiting for stores: 2 of the 3 that the first region needs have registered",
		Counts:  health.Counts{Stores: 2},
	}, {
		Name:    "the scheduler was recovered, and no store is back",
		State:   with3(""),
		Summary: "waiting for stores: none has registered since the scheduler took the cluster over",
		Counts:  health.Counts{Gaps: 1},
	}}
}

// Many is a healthy cluster with n regions, for measurements.
func Many(n int) health.State { return with3("1 2 3", many(n, "1 2 3")...) }
