package finding

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/usage"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// follow makes the cluster a standby that keeps up.
func (w *world) follow() *admin.Standby {
	w.state.Standby = admin.Standby{
		Role: admin.RoleStandby, Since: dawn.Add(-time.Hour), LagSeconds: 12, Follower: &admin.StandbyFollower{Host: "west-1"},
	}
	return &w.state.Standby
}

// idle gives the serving cluster a follower.
func (w *world) idle(f admin.IdleFollower) {
	f.Host = "east-1"
	w.state.Standby = admin.Standby{Role: admin.RoleServing, Idle: &f}
}

func TestAFollowerHasAMinuteToReport(t *testing.T) {
	w := newWorld(t, 3)
	f := w.follow().Follower
	for ; f.SilentSeconds < 60; f.SilentSeconds += 5 {
		require.Empty(t, w.look(5*time.Second).Findings)
	}
	require.Equal(t, []string{"standby-follower-stopped:"}, named(w.look(5*time.Second)))

	f.SilentSeconds = 0
	require.Empty(t, w.look(time.Second).Findings)
}

// The scheduler has heard no follower since the beginning of its term when a cluster becomes a standby.
func TestANewStandbyWaitsForItsFirstReport(t *testing.T) {
	w := newWorld(t, 3)
	w.follow().Follower.SilentSeconds = 3600
	require.Empty(t, w.wait(10*time.Second).Findings)
}

func TestAShortOutageDoesNotBlockAFollower(t *testing.T) {
	w := newWorld(t, 3)
	f := w.follow().Follower
	for range 3 {
		f.Problem = "the bucket does not respond"
		require.Empty(t, w.wait(50*time.Second).Findings)
		f.Problem = ""
		require.Empty(t, w.look(time.Second).Findings)
	}
}

func TestOnlyAServingClusterHasFindingsAboutItsApplications(t *testing.T) {
	for role, want := range map[string][]string{
		admin.RoleServing: {"keyspace-full:shop", "application-locked-out:shop", "etcd-port-unopened:a", "etcd-keyspace-unserved:kube"},
		admin.RoleDemoted: {"etcd-port-unopened:a", "cluster-demoted:"},
		admin.RoleStandby: {"etcd-port-unopened:a"},
	} {
		w := newWorld(t, 3)
		w.state.Standby.Role = role
		w.state.Keyspaces = []Keyspace{{Name: "shop", Bytes: 2 << 30, Quota: 1 << 30, Full: true}}
		w.state.Users = []User{rejectedUser("shop", usage.NoPermission, dawn.Add(time.Minute))}
		w.state.EtcdKeyspaces = []EtcdKeyspace{{
			Name: "kube", Port: 8380, Stopped: true, Unopened: []admin.UnopenedPort{{Gateway: "a", Error: "the port is in use"}},
		}}

		list := w.wait(time.Minute)
		require.Equal(t, want, named(list), role)
		require.Equal(t, role != admin.RoleServing, list.Healthy, role)
	}
}

func TestAFollowerMakesNoRegionHot(t *testing.T) {
	w := newWorld(t, 3)
	w.serve(50_000)
	require.Equal(t, []string{"region-hot:101"}, named(w.wait(2*time.Minute)))

	w.follow()
	require.Empty(t, w.wait(time.Minute).Findings)
}

func TestTheBackupsOfAStandbyBeginAfterItsPromotion(t *testing.T) {
	w := newWorld(t, 3)
	w.state.Backups.Whole.Time = dawn.Add(-3 * day)
	w.holdChain(true, time.Hour, 2*time.Hour)
	w.state.BackupChecks = []admin.BackupCheck{
		{Location: "new", Host: "a", Time: dawn, Fault: "there is no backup"}, {Location: "old", Host: "b", Time: dawn.Add(-3 * day)},
	}
	w.state.Standby.Role = admin.RoleDemoted // a planned switch depends on its backup job
	require.Equal(t,
		[]string{"backup-stalled:", "backup-old:", "backup-check-failed:", "backup-check-overdue:", "cluster-demoted:"}, named(w.look(0)))

	w.follow()
	require.Empty(t, w.look(time.Minute).Findings)

	w.state.Standby, w.state.Promoted = admin.Standby{Role: admin.RoleServing}, w.now
	require.Empty(t, w.look(14*time.Minute).Findings)
	require.Equal(t, []string{"backup-stalled:", "backup-old:"}, named(w.look(time.Minute)))
	require.Equal(t, []string{"backup-old:", "backup-check-failed:", "backup-check-overdue:"}, named(w.look(maxCheckAge)))
}
