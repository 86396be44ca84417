package finding

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/usage"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/health"
)

var update = flag.Bool("update", false, "rewrite the files in testdata")

const day = 24 * time.Hour

var faults = []struct {
	name  string
	cause func(w *world)
}{
	{"nothing is wrong", func(*world) {}},
	{"values just within their thresholds", func(w *world) {
		w.stores[0].stats.SlowScore, w.stores[1].stats.Available, w.stores[2].ahead = 79, 20<<30, 3*time.Second
		w.state.Backups.Whole.Time = dawn.Add(-25 * time.Hour)
		w.state.Drains = []Drain{{Store: 1}, {Store: 2, Left: 5, Moving: true}}
		w.state.TimestampsAhead = time.Minute
		w.serve(1999)
	}},
	{"heavy traffic that is spread", func(w *world) { w.serve(50_000, 40_000, 45_000) }},
	{"stores of an earlier release", func(w *world) { w.stores[0].old, w.stores[1].old = true, true }},
	{"a scheduler that answered slowly", func(w *world) {
		m := &w.state.Members[1]
		m.Asked, m.Vitals.Clock, m.Answered = dawn, dawn.Add(5*time.Second), dawn.Add(10*time.Second)
	}},
	{"too few stores for the first region", func(w *world) {
		w.judged.Bootstrapped, w.regions, w.stores, w.state.Backups.Whole = false, nil, w.stores[:2], nil
	}},
	{"a recovered scheduler without stores", func(w *world) { w.regions, w.stores = nil, nil }},
	{"a new leader", func(w *world) { w.judged.Began = dawn.Add(2 * time.Minute) }},
	{"a store is killed", func(w *world) { w.stores[2].dead, w.regions[2].Leader = true, w.regions[2].Meta.Peers[0] }},
	{"a store has stopped, and its old reports no longer count", func(w *world) {
		w.stores[2].stats.IsStopping, w.stores[2].stats.IsBusy, w.stores[2].stats.Available = true, true, 0
	}},
	{"two stores are killed", func(w *world) { w.stores[1].dead, w.stores[2].dead = true, true }},
	{"a region elects no leader", func(w *world) { w.regions[1].Leader = nil }},
	{"a region is unknown", func(w *world) { w.regions = w.regions[1:] }},
	{"disks fill", func(w *world) {
		w.stores[0].stats.Available, w.stores[1].stats.Available, w.stores[2].stats.Available = 10<<30, 0, 5<<30
	}},
	{"stores are slow", func(w *world) { w.stores[0].stats.IsBusy, w.stores[1].stats.SlowScore = true, 80 }},
	{"replicas are quarantined", func(w *world) {
		w.stores[0].stats.DamagedRegionsId, w.stores[1].stats.DamagedRegionsId = []uint64{101}, []uint64{102, 103}
	}},
	{"replicas differ", func(w *world) {
		for _, s := range w.stores {
			s.vitals.CountInconsistent(102)
		}
	}},
	{"a store and a scheduler are unsecured", func(w *world) { w.state.Unsecured, w.state.Members[1].Vitals.Unsecured = []uint64{2}, true }},
	{"files differ, and one difference is overridden", func(w *world) {
		add := func(role, values string, servers ...string) {
			for _, server := range servers {
				w.state.Configs = append(w.state.Configs, Config{Role: role, Server: server, Values: clusterconfig.Decode([]byte(values))})
			}
		}
		add("scheduler", `{"gc.life-time":"168h0m0s","replication.max-replicas":3}`, "a", "b")
		add("scheduler", `{"gc.life-time":"3h0m0s","replication.max-replicas":5}`, "c")
		add("store", `{"gc.rows-per-sec":1,"split.qps-threshold":0}`, "a:1", "b:1", "c:1", "d:1", "e:1")
		add("store", `{"gc.rows-per-sec":2,"split.qps-threshold":9}`, "f:1")
		add("store", "", "older:1")
		w.state.Stored = clusterconfig.Values{"gc.rows-per-sec": []byte("3")}
		w.state.History = clusterconfig.Values{"gc.life-time": []byte(`"168h0m0s"`)}
	}},
	{"a file names former schedulers", func(w *world) {
		list := func(addr string) clusterconfig.Values {
			return clusterconfig.Values{"pd.endpoints": clusterconfig.Encode([]string{addr})}
		}
		w.state.Configs = []Config{
			{Role: "store", Server: "a:1", Values: list("c:2379"), OutdatedEndpoints: []string{"c:2379"}},
			{Role: "store", Server: "b:1", Values: list("d:2379")},
		}
	}},
	{"temporary settings remain", func(w *world) {
		w.state.Stored = clusterconfig.Decode([]byte(`{"server.staged":true,"raftstore.consistency-check-cycle":"10m0s"}`))
		w.state.Configs = []Config{{Role: "scheduler", Server: "a", MovedMembers: true}}
	}},
	{"a scheduler is down", func(w *world) { w.state.Members[2].Up = false }},
	{"links are broken, and one is reported twice", func(w *world) {
		scheduler := theScheduler(w.state.Members[0].Name)
		w.state.Links = []Link{{From: theStore(1), To: scheduler}, {From: scheduler, To: theStore(2)}, {From: scheduler, To: theStore(3)}, {From: theStore(1), To: scheduler}}
	}},
	{"links lead to processes that are down or unknown", func(w *world) {
		w.state.Members[2].Up = false
		w.state.Links = []Link{{From: theStore(1), To: theScheduler(w.state.Members[2].Name)}, {From: theStore(1), To: theStore(9)}}
	}},
	{"a drain stands still", func(w *world) {
		w.state.Drains = []Drain{{Store: 2, Left: 3, WaitsFor: "nothing moves, because schedule.enable-replica-checker is off"}}
	}},
	{"the plan of a drain is paused", func(w *world) { w.state.Drains = []Drain{{Store: 2, Left: 3, Paused: true}} }},
	{"a region is hot", func(w *world) { w.serve(300, 2000, 200) }},
	{"certificates expire", func(w *world) {
		w.stores[0].vitals.Certificate, w.state.Members[1].Vitals.Certificate = dawn.Add(10*day), dawn.Add(-time.Hour)
		w.stores[0].vitals.Authority, w.stores[1].vitals.Authority = dawn.Add(20*day), dawn.Add(5*time.Hour)
	}},
	{"the certificates of a gateway and a user expire", func(w *world) {
		w.state.Expiring = []Expiring{
			{admin.Subject{Kind: admin.SubjectGateway, ID: "a:8379"}, dawn.Add(10 * day)},
			{admin.Subject{Kind: admin.SubjectUser, ID: "shop"}, dawn.Add(20 * day)},
		}
	}},
	{"clocks differ", func(w *world) {
		w.stores[0].ahead = -4 * time.Second
		m := &w.state.Members[1]
		m.Asked, m.Answered, m.Vitals.Clock = dawn, dawn, dawn.Add(10*time.Minute)
	}},
	{"the leader's clock is wrong", func(w *world) {
		w.state.Members = w.state.Members[:1]
		for _, s := range w.stores {
			s.ahead = 3 * time.Hour
		}
	}},
	{"the leader shares its wrong clock with most servers, but not with most hosts", func(w *world) {
		w.state.Members, w.state.LeaderAhead = w.state.Members[:1], 30*day
		w.stores[2].ahead = -30 * day
		w.state.Backups.Whole.Time = dawn.Add(-30 * day)
	}},
	{"timestamps are ahead", func(w *world) { w.state.TimestampsAhead = 30 * day }},
	{"a backup was reported while the clock was ahead", func(w *world) { w.state.Backups.Whole.Time = dawn.Add(30 * day) }},
	{"settings are not confirmed", func(w *world) { w.judged.Unconfirmed = "no store has a copy" }},
	{"transfers are paused", func(w *world) { w.state.Pauses = []string{"receiving is paused on store 3, also for repairs"} }},
	{"a label is not used", func(w *world) { w.label("zone", "a", "b", "c") }},
	{"labels are missing", func(w *world) { w.judged.LocationLabels = []string{"zone", "rack"}; w.label("zone", "a", "b") }},
	{"too few zones", func(w *world) { w.judged.LocationLabels = []string{"zone"}; w.label("zone", "a", "a", "b") }},
	{"a preferred zone is misspelled", func(w *world) {
		w.judged.LocationLabels, w.judged.LeaderZones = []string{"zone"}, []string{"A", "x"}
		w.label("zone", "a", "b", "c")
	}},
	{"too few zones for the isolation level", func(w *world) {
		w.judged.LocationLabels, w.judged.IsolationLabels = []string{"zone"}, []string{"zone"}
		w.label("zone", "a", "a", "b")
	}},
	{"a zone is not used yet", func(w *world) {
		w.stores = append(w.stores, new(store))
		w.judged.LocationLabels = []string{"zone"}
		w.label("zone", "a", "a", "b", "c")
	}},
	{"garbage collection fails with a long and hostile error", func(w *world) {
		w.judged.GCFailure = "line\nbreak \x1b[2J \u202e \xff " + strings.Repeat("é", 1000)
		w.state.SafePoint = &SafePoint{At: dawn.Add(-day)}
	}},
	{"a barrier holds the safe point", func(w *world) {
		w.state.SafePoint = &SafePoint{At: dawn.Add(-3 * day), Blocker: &safepoint.Blocker{Kind: safepoint.Barrier, Name: "export"}}
	}},
	{"a transaction holds the safe point", func(w *world) {
		w.state.SafePoint = &SafePoint{At: dawn.Add(-time.Hour), Blocker: &safepoint.Blocker{Kind: safepoint.Transaction, At: 4711}}
	}},
	{"nothing moves the safe point", func(w *world) { w.state.SafePoint = &SafePoint{At: dawn.Add(-7 * time.Hour)} }},
	{"nobody requests a round", func(w *world) { w.state.SafePoint = &SafePoint{At: dawn.Add(-7 * time.Hour), Manual: true} }},
	{"a round would not help", func(w *world) {
		w.state.SafePoint = &SafePoint{At: dawn.Add(-day), Manual: true, Blocker: &safepoint.Blocker{Kind: safepoint.Barrier, Name: "export"}}
	}},
	{"the keyspaces are unknown", func(w *world) { w.state.CatalogUnknown = true }},
	{"the keyspaces are lost", func(w *world) { w.state.CatalogUnknown, w.state.CatalogLost = true, true }},
	{"gateways lack ports of etcd's API", func(w *world) {
		lacking := []admin.UnopenedPort{{Gateway: "b:8379", Error: "listen: b:8380 is in use"}, {Gateway: "old:8379"}}
		w.state.EtcdKeyspaces = []EtcdKeyspace{
			{Name: "kube", Port: 8380, Addrs: []string{"a:8380"}, Unopened: lacking}, {Name: "stopped", Port: 8381}, {Name: "imported"},
		}
	}},
	{"applications reach the limits of gateways", func(w *world) {
		w.state.ReachedLimits = []ReachedLimit{
			{"a:8379", "kube", "response-size"}, {"a:8379", "shop", "connections"}, {"a:8379", "shop", "memory"},
			{"b:8379", "shop", "connections"}, {"b:8379", "", "watches"}, {"b:8379", "shop", "of a later release"},
		}
	}},
	{"keyspaces approach their quotas", func(w *world) {
		w.state.Keyspaces = []Keyspace{
			{"below", 9<<30 - 1, 10 << 30, false}, {"near", 9 << 30, 10 << 30, false}, {"above", 11 << 30, 10 << 30, true}, {"vast", 1 << 62, 1<<64 - 1, false},
		}
	}},
	{"the backup is old", func(w *world) { w.state.Backups.Whole.Time = dawn.Add(-26 * time.Hour) }},
	{"chains of backups are on time", func(w *world) {
		w.holdChain(true, 2*time.Minute, 2*day)
		w.holdChain(false, 7*day, 14*day)
		w.blockSafePoint(w.holdChain(false, 25*time.Hour, 2*day))
	}},
	{"a followed chain has had a long full backup", func(w *world) { w.holdChain(true, 5*time.Hour, 2*day).Since = safepoint.Timestamp(dawn) }},
	{"a followed chain has stalled", func(w *world) { w.holdChain(true, 4*time.Minute, 2*day) }},
	{"a followed chain with a short hold has stalled", func(w *world) { w.holdChain(true, 0, 3*time.Minute) }},
	{"an incremental backup is overdue", func(w *world) { w.blockSafePoint(w.holdChain(false, 26*time.Hour, 2*day)) }},
	{"the hold of a chain has expired", func(w *world) { w.holdChain(true, 3*day, 2*day) }},
	{"a hold without an end has the name of a chain's", func(w *world) {
		w.blockSafePoint(w.holdChain(false, day, 0))
		w.state.Holds[0].Expires = safepoint.Never
	}},
	{"a check of the backups has failed", func(w *world) {
		w.state.BackupChecks = []admin.BackupCheck{
			{Location: "/mnt/other", Host: "b", Time: dawn},
			{Location: "/mnt/backups", Host: "a", Time: dawn.Add(-3 * time.Hour), Fault: "the backups are missing or cannot be read"},
			{Location: "/mnt/former", Host: "a", Time: dawn.Add(-30 * day)},
		}
	}},
	{"the checks of the backups have stopped", func(w *world) {
		w.state.BackupChecks = []admin.BackupCheck{
			{Location: "/mnt/other", Host: "b", Time: dawn},
			{Location: "/mnt/backups", Host: "a", Time: dawn.Add(-maxCheckAge)},
			{Location: "/mnt/offsite", Host: "c", Time: dawn.Add(-3 * day)},
		}
	}},
	{"a disk is nearly full", func(w *world) { w.stores[0].stats.Available = 4 << 30 }},
	{"the name of a stalled chain is a command", func(w *world) { w.holdChain(true, time.Hour, day).Name += ";reboot" }},
	{"a host is lost", (*world).loseHost},
	{"a gateway is down, and one has stopped", func(w *world) {
		g := w.addGateways()
		g[0].State, g[0].Silence, g[1].State, g[1].Silence = admin.GatewayDown, time.Minute, admin.GatewayStopped, time.Minute
	}},
	{"all gateways are down", func(w *world) { w.endGateways(admin.GatewayDown, admin.GatewayDown, admin.GatewayDown) }},
	{"an undo was interrupted", func(w *world) { w.state.EtcdKeyspaces = []EtcdKeyspace{{Name: "kube", Stopped: true, Undoing: true}} }},
	{"three hosts keep one replica", func(w *world) { w.judged.Replicas = 1 }},
	{"applications are rejected", func(w *world) {
		for _, why := range usage.Reasons {
			w.state.Users = append(w.state.Users, rejectedUser(string(why), why, dawn.Add(2*time.Minute)))
		}
		partly, robbed := rejectedUser("partly", usage.NoPermission, dawn), rejectedUser("robbed", usage.Revoked, dawn)
		partly.LastServed, robbed.LastServed = dawn, dawn
		w.state.Users = append(w.state.Users, partly, robbed)
	}},
	{"credentials in use end", func(w *world) {
		old := Credential{Credential: oldToken, First: dawn.Add(-day), Last: dawn, Created: dawn.Add(-80 * day), Expires: dawn.Add(10 * day)}
		replaced, certificate := old, old
		replaced.Replaced, replaced.Expires = true, dawn.Add(time.Hour)
		certificate.Token, certificate.Expires = false, dawn
		w.state.Users = []User{
			{Name: "a", Credentials: []Credential{old}},
			{Name: "b", Credentials: []Credential{replaced}},
			{Name: "c", Credentials: []Credential{certificate}, Application: true},
		}
	}},
	{"a standby keeps up", func(w *world) { w.follow().LagSeconds = 120 }},
	{"a standby loads a backup", func(w *world) {
		s := w.follow()
		s.Loading, s.LagSeconds = true, 3600
	}},
	{"the follower of a standby has stopped", func(w *world) {
		s := w.follow()
		s.LagSeconds, s.Follower.SilentSeconds, s.Follower.Problem = 610, 600, "an outdated problem"
	}},
	{"the follower of a standby has met a gap", func(w *world) {
		s := w.follow()
		s.LagSeconds, s.Follower.Problem = 600, "the backups lack some changes; try: flotilla standby reload"
	}},
	{"the source of a standby is lost, and had raw keys", func(w *world) {
		s := w.follow()
		s.LagSeconds, s.RawKeyspaces = 600, []string{"cache", "sessions"}
	}},
	{"the source of a standby has replaced a key", func(w *world) {
		w.follow()
		w.state.RekeyedAtSource = []string{"shop"}
	}},
	{"a paired standby has revoked what its source has not", func(w *world) {
		w.follow()
		w.state.RevokedOnlyHere = []string{`user "shop"`, "token 9f2c41d07be35a68"}
	}},
	{"the source of a standby was demoted and stopped", func(w *world) {
		s := w.follow()
		s.LagSeconds, s.SourceDemoted = 600, true
	}},
	{"a promotion is running", func(w *world) {
		s := w.follow()
		s.Role, s.Since, s.LagSeconds, s.Follower.SilentSeconds = admin.RolePromoting, dawn, 600, 600
	}},
	{"a promotion was interrupted", func(w *world) { w.follow().Role = admin.RolePromoting }},
	{"the cluster is demoted", func(w *world) { w.state.Standby.Role = admin.RoleDemoted }},
	{"a demoted cluster waits for a follower", func(w *world) {
		w.state.Standby = admin.Standby{Role: admin.RoleDemoted, Loading: true, Follower: &admin.StandbyFollower{SilentSeconds: 600}}
	}},
	{"the other site has taken a demoted cluster's place", func(w *world) {
		w.state.Standby = admin.Standby{Role: admin.RoleDemoted, Successor: &admin.StandbySuccessor{Number: 1}}
	}},
	{"an old site has demoted itself", func(w *world) {
		successor := &admin.StandbySuccessor{Number: 1, Copied: admin.Moment{Time: dawn}}
		w.state.Standby = admin.Standby{Role: admin.RoleDemoted, Successor: successor, Yielded: true}
	}},
	{"a standby rehearses a promotion", func(w *world) { w.state.Standby = admin.Standby{Role: admin.RoleServing, Rehearsal: true} }},
	{"the source's clock is ahead", func(w *world) {
		s := w.follow()
		s.LagSeconds, s.AheadSeconds = 0, 600
	}},
	{"an idle follower runs", func(w *world) { w.idle(admin.IdleFollower{}) }},
	{"an idle follower has stopped", func(w *world) { w.idle(admin.IdleFollower{SilentSeconds: 600}) }},
	{"an idle follower cannot read its URL", func(w *world) { w.idle(admin.IdleFollower{Problem: "access is denied"}) }},
	{"a follower never begins", func(w *world) { w.idle(admin.IdleFollower{Unused: true, Problem: "/mnt has no continuous backup"}) }},
	{"only a prefix has a backup", func(w *world) { w.state.Backups = health.Backups{Partial: &health.Backup{Time: dawn}} }},
}

// Each fault lasts two minutes. A test of package cli parses the commands in the file.
func TestEachFaultHasItsFindings(t *testing.T) {
	var text strings.Builder
	seen := make(map[string]bool)
	for _, fault := range faults {
		w := newWorld(t, 3)
		fault.cause(w)
		fmt.Fprintf(&text, "# %s\n", fault.name)
		list := w.wait(2 * time.Minute)
		for _, f := range list.Findings {
			seen[f.Code] = true
			assert.False(t, list.Healthy && f.Severity == admin.SeverityCritical, "healthy beside %s", f.Code)
			fmt.Fprintf(&text, "%s %s %v\n  %s\n  $ %s\n", f.Severity, f.Code, f.Subject, f.Text, f.Command)
		}
	}
	for _, k := range Kinds {
		assert.True(t, seen[k.Code], "no fault causes %s", k.Code)
	}
	const golden = "testdata/faults.txt"
	if *update {
		require.NoError(t, os.WriteFile(golden, []byte(text.String()), 0o644))
	}
	want, err := os.ReadFile(golden)
	require.NoError(t, err)
	require.Equal(t, string(want), text.String(), "-update rewrites the file")
}

func TestASafePointLagsAfterTwoLifeTimesAndARound(t *testing.T) {
	require.False(t, Lags(dawn, dawn.Add(-370*time.Minute), 3*time.Hour, 10*time.Minute))
	require.True(t, Lags(dawn, dawn.Add(-371*time.Minute), 3*time.Hour, 10*time.Minute))
	require.False(t, Lags(dawn, dawn.Add(-day), 200*365*day, time.Minute), "twice this life time overflows")
}
