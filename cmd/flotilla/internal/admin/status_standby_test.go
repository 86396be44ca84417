package admin

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/health"
)

func statusOfStandby(change func(*admin.Standby)) *clusterStatus {
	status := newStatus(7, kind.Transactional, &health.Report{Summary: "healthy"}, nil)
	status.Standby = &admin.Standby{
		Role: admin.RoleStandby, Reached: admin.Moment{Timestamp: 1, Time: time.Unix(60, 0)}, LagSeconds: 11.6,
		Location: "s3://backups/east", Follower: &admin.StandbyFollower{Host: "west-1", SilentSeconds: 0.4},
	}
	change(status.Standby)
	return status
}

func TestStatusShowsTheRoleBelowItsFirstLine(t *testing.T) {
	for want, change := range map[string]func(*admin.Standby){
		"a lag of 12s\n  backups:  s3://backups/east\n  follower: running on west-1\n\n": func(*admin.Standby) {},

		"on west-1, but silent for 1m30s":     func(s *admin.Standby) { s.Follower.SilentSeconds = 90 },
		"none has reported for at least 1m0s": func(s *admin.Standby) { s.Follower = &admin.StandbyFollower{SilentSeconds: 60} },
		"problem:  there is a gap":            func(s *admin.Standby) { s.Follower.Problem = "there is a gap" },
		"cannot be promoted\n  loading:":      func(s *admin.Standby) { s.Reached, s.Loading = admin.Moment{}, true },
		"all its writes are here":             func(s *admin.Standby) { s.SourceDemoted = true },
		"except those of raw keys":            func(s *admin.Standby) { s.SourceDemoted, s.RawKeyspaces = true, []string{"cache"} },
		"promote, unless that is still":       func(s *admin.Standby) { s.Role = admin.RolePromoting },
		"10m0s ahead of this cluster's clock": func(s *admin.Standby) { s.LagSeconds, s.AheadSeconds = 0, 600 },
		"replaced: by cluster 9 in promotion 2": func(s *admin.Standby) {
			*s = admin.Standby{Role: admin.RoleDemoted, Yielded: true, Successor: &admin.StandbySuccessor{Number: 2, ClusterID: 9}}
		},
		"no application.\n  next: ": func(s *admin.Standby) { *s = admin.Standby{Role: admin.RoleDemoted} },
	} {
		var text strings.Builder
		require.NoError(t, statusOfStandby(change).print(&text))
		top, _, _ := strings.Cut(text.String(), "STORE")
		require.Contains(t, top, want)
	}
}

func TestAStandbyShowsNoBackupFromBeforeItsLoad(t *testing.T) {
	status := statusOfStandby(func(*admin.Standby) {})
	status.Backups.Whole = new(health.Backup)
	var text strings.Builder
	require.NoError(t, status.print(&text))
	require.NotContains(t, text.String(), "the last backup")
}

func TestAServingClusterShowsNoRole(t *testing.T) {
	status := newStatus(7, kind.Transactional, &health.Report{}, nil)
	var text strings.Builder
	require.NoError(t, status.print(&text))
	require.NoError(t, json.NewEncoder(&text).Encode(status))
	require.NotContains(t, text.String(), "standby")
}

func TestStatusShowsAServingSite(t *testing.T) {
	for want, site := range map[string]siteStatus{
		"by promotion 2.\n  follower: running on east-1": {Number: 2, Idle: &admin.IdleFollower{Host: "east-1"}},
		"rehearses a promotion":                          {Number: 2, Rehearsal: true},
		"has just started":                               {Unchecked: true},
		"problem:  it has no backup":                     {Idle: &admin.IdleFollower{Unused: true, Problem: "it has no backup"}},
	} {
		status := newStatus(7, kind.Transactional, &health.Report{}, nil)
		status.Site = site
		var text strings.Builder
		require.NoError(t, status.print(&text))
		require.Contains(t, text.String(), want)
	}
}

func TestAWatchOfAStandbyIgnoresThePassingOfTime(t *testing.T) {
	watched := func(lag, silence float64) string {
		return withoutAges(statusOfStandby(func(s *admin.Standby) { s.LagSeconds, s.Follower.SilentSeconds = lag, silence }), nil)
	}
	require.Equal(t, watched(1, 0.1), watched(9, 0.9))
	require.Equal(t, watched(20, 10), watched(30, 20))
	require.NotEqual(t, watched(20, 1), watched(20, 10))
}
