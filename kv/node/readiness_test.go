package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore"
)

// replica is peer 1 of a region whose leader is another peer.
func replica(change func(*raftstore.RegionStatus)) raftstore.RegionStatus {
	r := raftstore.RegionStatus{Peer: 1, Leader: 2, Applied: 1000, LeaderCommitted: 1000, Members: []raftstore.Member{{Peer: 2, Role: "voter"}, {Peer: 1, Role: "voter"}}}
	if change != nil {
		change(&r)
	}
	return r
}

func TestReadiness(t *testing.T) {
	leaderless := replica(func(r *raftstore.RegionStatus) { r.Leader = 0 })
	lags := replica(func(r *raftstore.RegionStatus) { r.Applied = 100 })
	for _, c := range []struct {
		name    string
		replica raftstore.RegionStatus
		after   time.Duration // ready then, and not a moment before
	}{
		{"has caught up", replica(nil), 0},
		{"something is on its way", replica(func(r *raftstore.RegionStatus) { r.Applied = 900 }), 0},
		{"its leader has sent nothing", replica(func(r *raftstore.RegionStatus) { r.LeaderCommitted = 0 }), 0},
		{"is received", replica(func(r *raftstore.RegionStatus) { r.Leader, r.Members, r.Applied = 0, nil, 0 }), 0},
		{"a learner", replica(func(r *raftstore.RegionStatus) { r.Members[1].Role, r.Applied = "learner", 0 }), 0},
		{"is kept for an operator", replica(func(r *raftstore.RegionStatus) { r.Leader, r.Quarantined = 0, "forked" }), 0},
		{"has no leader", leaderless, leaderTimeout},
		{"lags behind its leader", lags, catchUpTimeout},
	} {
		t.Run(c.name, func(t *testing.T) {
			var r readinessTracker
			start := time.Unix(1_700_000_000, 0)
			regions := []raftstore.RegionStatus{replica(nil), c.replica}
			ready := func(now time.Time) bool {
				checks := r.Checks(regions, now)
				return checks[0].OK && checks[1].OK
			}
			r.Begin(start, func(uint64) bool { return false })
			if c.after > 0 {
				require.False(t, ready(start.Add(c.after-1)))
			}
			require.True(t, ready(start.Add(c.after)))
			regions = []raftstore.RegionStatus{leaderless, lags}
			r.began = start.Add(time.Hour) // no patience helps
			require.True(t, ready(start.Add(time.Hour)), "what happens later does not make it unready")
		})
	}
}

func TestAStoreWaitsUntilOthersReachIt(t *testing.T) {
	start, oneWay := time.Unix(1_700_000_000, 0), true
	var late, never, led readinessTracker
	for _, r := range []*readinessTracker{&late, &never, &led} {
		r.Begin(start, func(uint64) bool { return oneWay })
	}
	ready := func(r *readinessTracker, leader uint64, after time.Duration) bool {
		return r.Checks([]raftstore.RegionStatus{replica(func(s *raftstore.RegionStatus) { s.Leader = leader })}, start.Add(after))[0].OK
	}
	require.True(t, ready(&led, 2, 0))
	require.False(t, ready(&never, 0, catchUpTimeout-1))
	require.True(t, ready(&never, 0, catchUpTimeout))

	require.False(t, ready(&late, 0, time.Minute))
	oneWay = false
	require.False(t, ready(&late, 0, time.Minute+leaderTimeout-1), "the leader's first message may still come")
	require.True(t, ready(&late, 0, time.Minute+leaderTimeout))
}
