package alerts

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security/securitytest"
	"github.com/flotillakv/flotilla/tests/process"
)

// A story starts a cluster, sees it silent, and causes faults. The short form has only the first.
var stories = []struct {
	name string
	tell func(*testing.T)
}{
	{"processes fail", processesFail},
	{"a gateway is cut off", aGatewayIsCutOff},
	{"gateways fail", gatewaysFail},
	{"a drain stalls", aDrainStalls},
	{"a plan is paused", aPlanIsPaused},
	{"a region is hot", aRegionIsHot},
	{"a machine is faulty", aMachineIsFaulty},
	{"the scheduler is lost", theSchedulerIsLost},
	{"files differ", filesDiffer},
	{"garbage stays", garbageStays},
	{"nobody collects garbage", nobodyCollectsGarbage},
	{"upkeep is neglected", upkeepIsNeglected},
	{"stores cannot elect", storesCannotElect},
	{"a certificate expires", aCertificateExpires},
	{"histories", replayHistories},
}

// aMoment is how long a story watches its cluster before the first fault.
const aMoment = 2 * time.Second

func TestAlerts(t *testing.T) {
	needPrograms(t)
	out, err := exec.CommandContext(t.Context(), "promtool", "check", "rules", "--lint-fatal", rulesFile).CombinedOutput()
	require.NoError(t, err, "%s", out)

	var told atomic.Int64
	t.Cleanup(func() {
		if int(told.Load()) < len(stories) {
			return
		}
		for _, m := range regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(read(t, rulesFile), -1) {
			_, seen := fired.Load(m[1])
			assert.True(t, seen, "no story fires %s", m[1])
		}
	})
	for i, s := range stories {
		if i == 0 || !testing.Short() {
			t.Run(s.name, func(t *testing.T) {
				t.Parallel()
				s.tell(t)
				told.Add(1)
			})
		}
	}
}

func processesFail(t *testing.T) {
	c := startWithGateways(t, process.ClusterOptions{Schedulers: 3}, 1)
	db, err := client.Dial(t.Context(), c.Endpoints(), nil, client.Options{RawOnly: true})
	require.NoError(t, err)
	defer db.Close()
	require.NoError(t, db.Put(t.Context(), []byte("k"), []byte("v")))
	c.awaitValue(`ALERTS{alertname="` + noBackup + `"}`)
	c.run("backup", "create", t.TempDir(), "--state-dir", t.TempDir())
	c.awaitValue(`absent(ALERTS{alertname="` + noBackup + `"})`)
	c.requireSilent(aMoment)
	c.requireTrueRequests(db)
	c.useGateway()
	if !testing.Short() {
		c.requireSilent(40 * time.Second) // longer than any measured condition waits
	}

	members, _, err := c.api().Members(t.Context())
	require.NoError(t, err)
	victim := slices.IndexFunc(c.Members, func(m *process.Member) bool { return m.Name != members.Leader.Name && m.Role != c.Scheduler })
	id, began := c.id(2), time.Now()
	require.NoError(t, c.Stores[2].Kill())
	require.NoError(t, c.Members[victim].Kill())
	c.awaitFinding("store-down", id)
	t.Logf("the killed store is listed after %v", time.Since(began).Round(10*time.Millisecond))
	c.awaitFinding("scheduler-down", c.Members[victim].Name)
	c.awaitFiring("StoreDown", "RegionsShortOfReplicas", "SchedulerDown", "ProcessNotScraped")
	c.requirePanels()

	require.NoError(t, c.Stores[1].Kill())
	c.awaitFiring("RegionsWithoutMajority")
	require.NoError(t, c.Members[0].Kill())
	require.NoError(t, c.Gateways[0].Kill())
	c.awaitFiring("NoLeader", "NoGatewayReady")
}

// requireTrueRequests sends so many requests at once that the stores serve them in groups. The
// dashboard must count each.
func (c *cluster) requireTrueRequests(db *client.Client) {
	const callers, each = 64, 50
	total := requestsTotal(c.t)
	before := c.awaitValue(total)
	var calls sync.WaitGroup
	for i := range callers {
		calls.Go(func() {
			for range each {
				assert.NoError(c.t, db.Put(c.t.Context(), fmt.Append(nil, i), []byte("v")))
			}
		})
	}
	calls.Wait()
	after := c.awaitValue(fmt.Sprintf("%s >= %f", total, before+callers*each))
	require.Less(c.t, after-before, 1.5*callers*each, "a client repeats only a few requests")
	c.awaitValue("sum(flotilla_server_grouped_commands_total) > 0")
}

func aDrainStalls(t *testing.T) {
	c := start(t, process.ClusterOptions{Stores: 4})
	c.requireSilent(aMoment)
	c.run("transfers", "limit", "--direction", "receive", "--at-once", "0")
	c.awaitFiring("TransfersPaused")
	holder := 0
	for len(c.status(holder).Regions) == 0 {
		holder++
	}
	c.run("store", "remove", c.id(holder))
	c.awaitFiring("DrainStalled")
	c.run("transfers", "limit", "--reset")
	c.awaitValue(`sum(flotilla_scheduler_findings{severity!="info"}) == 0`) // the removed store may exit
}

func aPlanIsPaused(t *testing.T) {
	c := start(t, process.ClusterOptions{Stores: 4})
	c.requireSilent(aMoment)
	c.run("transfers", "limit", "--at-once", "0") // or the plan might end before it is paused
	holder := 0
	for len(c.status(holder).Regions) == 0 {
		holder++
	}
	c.run("plan", "drain", c.id(holder))
	await(t, func() error { // a new cluster may not be settled yet
		out, err := c.command("plan", "show").Output()
		if words := strings.Fields(string(out)); err == nil && len(words) > 0 {
			out, err = c.command("plan", "commit", words[len(words)-1]).CombinedOutput()
		}
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	c.run("plan", "pause")
	c.run("transfers", "limit", "--reset")
	require.Equal(t, "flotilla plan resume", c.awaitFinding("drain-stalled", c.id(holder)).Command)
	c.run("plan", "resume")
	c.awaitValue(`sum(flotilla_scheduler_findings{severity!="info"}) == 0`)
}

func aRegionIsHot(t *testing.T) {
	c := start(t, process.ClusterOptions{Env: []string{"FLOTILLA_SPLIT_QPS_THRESHOLD=0"}})
	c.requireSilent(aMoment)
	load := c.command("bench", "raw", "--op", "get", "--keys", "100", "--rate", "4000", "--duration", patience.String())
	load.Stderr = t.Output()
	require.NoError(t, load.Start())
	t.Cleanup(func() { _ = load.Wait() }) // the end of the test's context has killed it
	c.awaitFiring("RegionHot")
}

func theSchedulerIsLost(t *testing.T) {
	c := start(t, process.ClusterOptions{})
	c.requireSilent(aMoment)
	members, _, err := c.api().Members(t.Context())
	require.NoError(t, err)
	require.NoError(t, c.Kill())
	require.NoError(t, os.RemoveAll(filepath.Join(c.dir, "scheduler")))
	c.restart(c.Scheduler, "--recover-cluster-id", fmt.Sprint(members.Header.ClusterID))
	c.awaitFiring("WaitingForStores", "SettingsUnconfirmed")
	c.restart(c.Stores[0])
	c.awaitFiring("KeysWithoutRegion")
	c.restart(c.Stores[1])
	c.restart(c.Stores[2])
	c.awaitSilence()
}

func garbageStays(t *testing.T) {
	c := start(t, process.ClusterOptions{Env: []string{"FLOTILLA_GC_LIFE_TIME=3s", "FLOTILLA_GC_RUN_INTERVAL=1s"}})
	c.run("kv", "put", "--txn", "k", "v")
	c.awaitValue("flotilla_scheduler_gc_collect_point_seconds > 0")
	c.requireSilent(aMoment)
	c.run("gc", "hold", "export", "--ttl", "1h")
	c.awaitFiring("SafePointHeld")
	c.run("gc", "release", "export")
	c.awaitSilence()
	require.NoError(t, c.Stores[0].Kill())
	require.NoError(t, c.Stores[1].Kill())
	c.awaitFiring("GCFailing")
}

func nobodyCollectsGarbage(t *testing.T) {
	c := start(t, process.ClusterOptions{Env: []string{"FLOTILLA_GC_ENABLE=false", "FLOTILLA_GC_LIFE_TIME=3s", "FLOTILLA_GC_RUN_INTERVAL=1s"}})
	c.run("kv", "put", "--txn", "k", "v")
	c.requireSilent(aMoment)
	c.run("gc", "run")
	require.Equal(t, "flotilla gc run", c.awaitFinding("safe-point-held", "").Command)
}

func upkeepIsNeglected(t *testing.T) {
	c := start(t, process.ClusterOptions{})
	c.requireSilent(aMoment)
	for i, zone := range []string{"a", "a", "b"} {
		c.run("store", "label", c.id(i), "zone="+zone)
	}
	c.awaitFiring("LabelUnused")
	c.run("config", "set", "location-labels=zone,rack", "isolation-level=zone", "leader-zones=c")
	c.awaitFiring("ZoneShared", "LabelMissing", "IsolationUnmet", "LeaderZoneUnknown")
	c.run("store", "label", c.id(1), "zone=c")
	c.run("config", "set", "location-labels=zone")
	c.run("config", "reset", "isolation-level", "leader-zones")
	c.awaitSilence()

	s, err := scheduler.New(t.Context(), c.Endpoints(), scheduler.Options{})
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, s.ReportBackup(t.Context(), extpb.BackupReport{ID: "old", Time: time.Now().Add(-27 * time.Hour)}))
	c.awaitFiring("BackupOld")
	c.run("backup", "create", t.TempDir(), "--state-dir", t.TempDir())
	c.awaitSilence()

	c.restart(c.Stores[0], "--set", "storage.reserve-space=1000TiB")
	c.awaitFiring("DiskFull")
	c.restart(c.Stores[0])
	c.awaitSilence()
}

// The leader dies, and the other two stores reach the scheduler but not each other.
func storesCannotElect(t *testing.T) {
	c := start(t, process.ClusterOptions{Links: true, Still: true})
	c.requireSilent(aMoment)
	leader := 0
	for !c.status(leader).Regions[0].Leads {
		leader = (leader + 1) % 3
	}
	a, b := (leader+1)%3, (leader+2)%3
	c.Network.Link(a, b).Break()
	c.Network.Link(b, a).Break()
	require.NoError(t, c.Stores[leader].Kill())
	c.awaitFiring("RegionsWithoutLeader", "LinkBroken")
	c.Network.Heal()
	c.restart(c.Stores[leader])
	c.awaitSilence()
}

// Prometheus scrapes with TLS here.
func aCertificateExpires(t *testing.T) {
	authority, stores, schedulers := securitytest.New(t), t.TempDir(), t.TempDir()
	c := start(t, process.ClusterOptions{Certificates: &process.Certificates{
		Store:     authority.Write(t, stores, "store", -time.Minute, time.Hour),
		Scheduler: authority.Write(t, schedulers, "scheduler", -time.Minute, time.Hour),
		Admin:     authority.Write(t, t.TempDir(), "admin", -time.Minute, time.Hour),
	}})
	c.requireSilent(aMoment)
	authority.Write(t, stores, "store", -24*time.Hour, 30*time.Minute)
	c.awaitFinding("certificate-expiring", c.id(0))
	c.awaitFiring("CertificateExpiring")
	authority.Write(t, stores, "store", -time.Minute, time.Hour)
	c.awaitSilence()
	authority.Write(t, schedulers, "scheduler", -24*time.Hour, 30*time.Minute)
	c.awaitFiring("CertificateExpiring")
}
