//go:build mutants

package mutants

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

var (
	only = flag.String("only", "", "plant these mutants only, by name, separated by commas")
	with = flag.String("rigs", "", "run these rigs only, by name, separated by commas")
	long = flag.Bool("long", false, "run the long form of every rig")
	out  = flag.String("out", "", "write the table to this file")
	keep = flag.String("keep", "", "file of verdicts: those in it are not sought again unless -only names the mutant, new ones are added")
)

// patience is after how long a rig has found the bug by not coming to an end.
const patience = 5 * time.Minute

// rig is a kind of test that may see a bug.
type rig struct {
	name      string
	pkg       string
	run       string   // which tests
	args      []string // in the form that CI runs
	long      []string // in the long form
	skipTests string
	processes bool     // it runs the binary flotilla, which gets the bug too
	below     []string // it runs only on mutants whose files begin with one of these; nil: on all
}

func (r *rig) runsOn(m *Mutant) bool {
	return r.below == nil || slices.ContainsFunc(r.below, func(dir string) bool { return strings.HasPrefix(m.File, dir) })
}

var rigs = []rig{
	{name: "unit", pkg: "./raft", run: ".", skipTests: "Stories|Random|SmallWorld|Oracle"},
	{name: "parts", pkg: "./raft/tracker", run: "."},
	{name: "parts", pkg: "./raft/quorum", run: "."},
	{name: "parts", pkg: "./raft/confchange", run: "."},
	{name: "stories", pkg: "./raft", run: "Stories"},
	{name: "world", pkg: "./raft", run: "SmallWorld", long: []string{"-world"}},
	{name: "oracle", pkg: "./raft", run: "Oracle"},
	{name: "random", pkg: "./raft", run: "Random", args: []string{"-seeds=999"}, long: []string{"-seeds=20000"}},
	{name: "sim", pkg: "./tests/sim", run: "TestSeeds$", args: []string{"-seeds=60"}, long: []string{"-seeds=1000"}},
}

// suite is a list of bugs, the rigs that are to see them, and the page about it.
type suite struct {
	title, target, list string
	mutants             []Mutant
	elsewhere           []struct{ Name, Why string }
	rigs                []rig
}

// regionRigs see the bugs of stores full of regions.
var regionRigs = []rig{
	{name: "core", pkg: "./raft", run: "Stories"},
	{name: "core", pkg: "./raft", run: "LogAgainstModel", args: briefRapid, below: []string{"raft/"}},
	{name: "unit", pkg: "./raftstore/admission", run: ".", below: []string{"raftstore/admission/"}},
	{name: "unit", pkg: "./raftstore/internal/backlog", run: ".", below: []string{"raftstore/internal/backlog/"}},
	{name: "unit", pkg: "./raftstore/apply", run: "."},
	{name: "unit", pkg: "./raftstore/peer", run: "."},
	{name: "stores", pkg: "./raftstore", run: ".", skipTests: "Simulation"},
	{name: "random", pkg: "./raftstore", run: "Simulation", long: []string{"-seeds=100"}},
	{name: "sim", pkg: "./tests/sim", run: "TestSeeds$/^stores$", args: []string{"-seeds=60", "-shrink=1"}, long: []string{"-seeds=1000", "-shrink=1"}},
}

// transactionRigs see the bugs of transactions.
var transactionRigs = []rig{
	{name: "parts", pkg: "./kv/latch", run: ".", args: brief},
	{name: "parts", pkg: "./kv/request", run: ".", args: brief},
	{name: "parts", pkg: "./kv/mvcc", run: ".", args: briefRapid},
	{name: "parts", pkg: "./kv/txn/memlock", run: ".", args: briefRapid},
	{name: "parts", pkg: "./engine", run: ".", args: brief},
	{name: "unit", pkg: "./kv/txn", run: ".", skipTests: "AgreeWithModel|Bank", args: briefRapid},
	{name: "model", pkg: "./kv/txn", run: "AgreeWithModel", args: briefRapid},
	{name: "bank", pkg: "./kv/txn", run: "Bank", args: briefRapid},
	{name: "store", pkg: "./kv/backend/replicated", run: ".", args: brief},
	{name: "store", pkg: "./raftstore", run: "Followed|AcknowledgedWriteIsRead", args: brief},
	{name: "client", pkg: "./kv/client", run: "."},
	{name: "sim", pkg: "./tests/sim", run: "TestSeeds$/^transactions$", args: []string{"-seeds=200", "-shrink=1"}, long: []string{"-seeds=1000", "-shrink=1"}},
}

var (
	brief      = []string{"-test.timeout=1m"}
	briefRapid = append(brief, "-rapid.nofailfile", "-rapid.shrinktime=1s")
)

// columns are the names of rigs, each once.
func (s *suite) columns() (names []string) {
	for _, r := range s.rigs {
		if len(names) == 0 || names[len(names)-1] != r.name {
			names = append(names, r.name)
		}
	}
	return names
}

// verdict is what the rigs said of a mutant: how long each needed to see it.
type verdict map[string]time.Duration

// TestMutants plants every mutant of the Raft core and runs every rig on it.
func TestMutants(t *testing.T) {
	(&suite{"the Raft core", "mutants", "list.go", List, elsewhere, rigs}).run(t)
}

// TestRegionMutants does the same for the bugs of stores full of regions.
func TestRegionMutants(t *testing.T) {
	var planted []Mutant
	for _, m := range Regions {
		if m.Old != "" {
			planted = append(planted, m)
		}
	}
	(&suite{"stores full of regions", "region-mutants", "regions.go", planted, regionsElsewhere, regionRigs}).run(t)
}

// TestTransactionMutants does the same for the bugs of transactions.
func TestTransactionMutants(t *testing.T) {
	(&suite{"transactions", "txn-mutants", "transactions.go", Transactions, nil, transactionRigs}).run(t)
}

// TestPessimisticMutants does the same for pessimistic locks. Every mutant must be seen.
func TestPessimisticMutants(t *testing.T) {
	s := &suite{"pessimistic locks", "pessimistic-mutants", "pessimistic.go", Pessimistic, nil, []rig{
		{name: "unit", pkg: "./kv/txn", run: "TestPessimistic|AgreeWithModel", args: briefRapid, below: []string{"kv/mvcc", "kv/txn"}},
		{name: "unit", pkg: "./kv/txn/memlock", run: "TableEqualsEngine", args: briefRapid, below: []string{"kv/txn/memlock"}},
		{name: "unit", pkg: "./kv/internal/level", run: "Require", args: brief, below: []string{"kv/internal/level"}},
		{name: "server", pkg: "./kv/server", run: "TestPessimistic", args: brief, below: []string{"kv/server", "kv/internal/txnwire"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestSimulatedLockMutants shows that the simulation finds bugs of locks and closed times by itself.
func TestSimulatedLockMutants(t *testing.T) {
	s := &suite{"locks and closed times in the simulation", "txn-sim-mutants", "simulated_locks.go", SimulatedLocks, nil, []rig{
		{name: "sim", pkg: "./tests/sim", run: "TestSeeds$/^transactions$", args: []string{"-seeds=490", "-shrink=1"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestLevelMutants does the same for the bugs of feature levels and expired values.
func TestLevelMutants(t *testing.T) {
	(&suite{"feature levels", "level-mutants", "levels.go", Levels, nil, []rig{
		{name: "raw", pkg: "./kv/raw", run: "Sweep", args: briefRapid, below: []string{"kv/raw"}},
		{name: "scheduler", pkg: "./scheduler/cluster", run: "Level", args: brief, below: []string{"scheduler"}},
		{name: "store", pkg: "./kv/internal/level", run: ".", args: brief, below: []string{"kv/internal"}},
		{name: "store", pkg: "./kv/node", run: "Level", args: brief, below: []string{"kv/node"}},
	}}).run(t)
}

// TestResetTimeMutants does the same for reset times. Every mutant must be seen.
func TestResetTimeMutants(t *testing.T) {
	s := &suite{"reset times", "reset-mutants", "reset_times.go", ResetTimes, nil, []rig{
		{name: "story", pkg: "./raftstore", run: "Floor|ResetTime", args: brief, below: []string{"raftstore"}},
		{name: "unit", pkg: "./kv/txn", run: "ResetTime", args: brief, below: []string{"kv/txn"}},
		{name: "unit", pkg: "./kv/internal/level", run: "Check|Since", args: brief, below: []string{"kv/internal"}},
		{name: "unit", pkg: "./scheduler/server", run: "FeedsBegin", args: brief, below: []string{"scheduler/server"}},
		{name: "cluster", pkg: "./kv/node", run: "OlderDisksAreAccepted", args: brief, below: []string{"scheduler/coordinator"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestGateMutants does the same for keyspaces and rights on a store. Every mutant must be seen.
func TestGateMutants(t *testing.T) {
	s := &suite{"keyspaces on a store", "gate-mutants", "gate.go", Gate, nil, []rig{
		{name: "table", pkg: "./kv/server", run: "Keyspace", args: brief, below: []string{"kv/server/groups.go", "kv/internal/gate"}},
		{name: "rules", pkg: "./kv/internal/gate", run: "Keyspace", args: brief, below: []string{gateRules}},
		{name: "unit", pkg: "./kv/internal/keptcatalog", run: ".", args: brief, below: []string{keptCatalog}},
		{name: "cluster", pkg: "./tests/keyspaces", run: "^TestStore", args: brief,
			below: []string{"kv/node", "kv/server/split_region.go", "kv/internal/contexts"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestFeedServiceMutants does the same for the change feed's service. Every mutant must be seen.
func TestFeedServiceMutants(t *testing.T) {
	s := &suite{"the feed's service", "feed-service-mutants", "feed_service.go", FeedService, nil, []rig{
		{name: "cluster", pkg: "./tests/watches", run: "^TestProtocol", args: brief, below: []string{"kv/internal/feedrpc"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestEngineMutants does the same for engines that have aged or are damaged. Every mutant must be seen.
func TestEngineMutants(t *testing.T) {
	s := &suite{"the engines", "engine-mutants", "engines.go", Engines, nil, []rig{
		{name: "unit", pkg: "./engine/badgerdb", args: []string{"-test.timeout=3m", "-test.failfast"}, below: []string{"engine"},
			run: "Level0|Restart|OpenView|Dropping|FullDisk|Verify|OfDamage|TableLost|ValueFileStays|AScanVerifies|DamageBeside"},
		{name: "unit", pkg: "./engine/pebbledb", run: "IsDropped|DoesNotFill|AfterASnapshot|LeftLevel0|EarlierCompaction|IdleEngine", args: brief, below: []string{"engine/pebbledb"}},
		{name: "unit", pkg: "./kv/txn", run: "DamagedLeader", args: brief, below: []string{"kv"}},
		{name: "unit", pkg: "./snap", run: "DamageHides", args: brief, below: []string{"snap"}},
		{name: "aging", pkg: "./tests/aging", run: "/badger", args: []string{"-duration=1m"}, below: []string{"engine/badgerdb/write.go"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestSafePointMutants does the same for the scheduler's half of garbage collection.
func TestSafePointMutants(t *testing.T) {
	(&suite{"the safe points", "gc-mutants", "safe_points.go", SafePoints, nil, []rig{
		{name: "unit", pkg: "./scheduler/gc", run: ".", skipTests: "Model", args: brief},
		{name: "model", pkg: "./scheduler/gc", run: "Model", args: brief, long: []string{"-seeds=1000"}},
	}}).run(t)
}

// TestEventMutants does the same for the audit log and the client's cache. Every mutant must be seen.
func TestEventMutants(t *testing.T) {
	s := &suite{"the audit log and the client's cache", "event-mutants", "events.go", slices.Concat(Events, WatchedCache), nil, []rig{
		{name: "unit", pkg: "./kv/client/internal/cache", run: ".", args: brief, below: []string{"kv/client"}},
		{name: "unit", pkg: "./scheduler/internal/events", run: ".", args: brief, below: []string{"scheduler/internal/events"}},
		{name: "unit", pkg: "./scheduler/server", run: "TestEvents", args: brief, below: []string{"scheduler/internal/audit"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestClientLockMutants does the same for the client's locks and views. Every mutant must be seen.
func TestClientLockMutants(t *testing.T) {
	s := &suite{"the client's locks and views", "client-lock-mutants", "client_locks.go", ClientLocks, nil, []rig{
		{name: "client", pkg: "./kv/client", run: "Pessimistic|Serializable|View", args: []string{"-test.timeout=3m"}}, // longer than the tests wait
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestClientWatchMutants does the same for the client's watches. Every mutant must be seen.
func TestClientWatchMutants(t *testing.T) {
	s := &suite{"the client's watches", "client-watch-mutants", "client_watches.go", ClientWatches, nil, []rig{
		{name: "sequence", pkg: "./kv/client/internal/changes", run: ".", args: brief, below: []string{"kv/client/internal/changes"}},
		{name: "model", pkg: "./kv/client/internal/watch", run: ".", args: brief, below: []string{"kv/client"}},
		{name: "stories", pkg: "./tests/watches", run: "TestClient(Sees|InKeyspaces|Checks)", args: brief,
			below: []string{"kv/client/internal/watch/start.go", "kv/client/internal/scope"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestClientKeyspaceMutants does the same for the client in a keyspace. Every mutant must be seen.
func TestClientKeyspaceMutants(t *testing.T) {
	s := &suite{"the client in a keyspace", "client-keyspace-mutants", "client_keyspaces.go", ClientKeyspaces, nil, []rig{
		{name: "client", pkg: "./kv/client", run: "Keyspace", args: brief, below: []string{"kv/client"}},
		{name: "commands", pkg: "./cmd/flotilla/internal/data", run: "Keyspace", args: brief, below: []string{"cmd"}},
		{name: "stories", pkg: "./tests/keyspaces", run: "DeadClient", args: brief, below: []string{"scheduler"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestFigureMutants does the same for the load and its history. Every mutant must be seen.
func TestFigureMutants(t *testing.T) {
	s := &suite{"the load and its history", "figure-mutants", "figures.go", Figures, nil, []rig{
		{name: "unit", pkg: "./scheduler/internal/figures", run: ".", skipTests: "16MiB", args: brief, below: []string{"scheduler/internal/figures"}},
		{name: "unit", pkg: "./scheduler/internal/heat", run: ".", args: brief, below: []string{"scheduler/internal/heat"}},
		{name: "unit", pkg: "./kv/server", run: "TestFigures", args: brief, below: []string{"kv/server"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestAccessMutants does the same for the access to the console. Every mutant must be seen.
func TestAccessMutants(t *testing.T) {
	s := &suite{"the access to the console", "access-mutants", "console_access.go", ConsoleAccess, nil, []rig{
		{name: "unit", pkg: "./internal/rpc/browser", run: ".", args: brief, below: []string{"security"}},
		{name: "unit", pkg: "./cmd/flotilla/internal/webconsole", run: ".", skipTests: "Frozen", args: brief, below: []string{"cmd"}},
		{name: "unit", pkg: "./scheduler/internal/keybrowser", run: "Pages|BadRequests", args: brief, below: []string{"scheduler", "kv"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestRightsMutants does the same for the rights on the scheduler. Every mutant must be seen.
func TestRightsMutants(t *testing.T) {
	s := &suite{"the rights on the scheduler", "rights-mutants", "rights.go", Rights, nil, []rig{
		{name: "table", pkg: "./tests/roles", run: "TestRights", args: brief},
		{name: "stories", pkg: "./tests/keyspaces", run: "TestAccess", args: brief, below: []string{"scheduler/internal/access/port.go", "scheduler/internal/access/describe.go"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestGatewayServerMutants does the same for the gateway's server. Every mutant must be seen.
func TestGatewayServerMutants(t *testing.T) {
	s := &suite{"the gateway's server", "gateway-server-mutants", "gateway_server.go", GatewayServer, nil, []rig{
		{name: "stories", pkg: "./tests/gateway", run: "TestGRPCCounts|TestServerLets", args: brief},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestForwardingMutants does the same for the names that gateways forward. Every mutant must be seen.
func TestForwardingMutants(t *testing.T) {
	s := &suite{"the names that gateways forward", "forwarding-mutants", "forwarding.go", Forwarding, nil, []rig{
		{name: "stories", pkg: "./tests/gateway", run: "TestRightsThroughAGateway", args: brief},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestWatchMutants does the same for the watch of the topology.
func TestWatchMutants(t *testing.T) {
	(&suite{"the watch", "watch-mutants", "watch.go", Watch, nil, []rig{
		{name: "unit", pkg: "./scheduler/internal/topology", run: ".", args: brief,
			below: []string{"scheduler/internal/topology", "scheduler/cluster", "scheduler/operator"}},
		{name: "server", pkg: "./scheduler/server", run: "LongPoll|StalledWatchers|MeetsADemand", below: []string{"scheduler/api", "scheduler/server"}},
	}}).run(t)
}

// TestKeyspaceRouteMutants does the same for the routes and commands of keyspaces. Every mutant must be seen.
func TestKeyspaceRouteMutants(t *testing.T) {
	s := &suite{"the routes of keyspaces", "keyspace-route-mutants", "keyspace_routes.go", KeyspaceRoutes, nil, []rig{
		{name: "unit", pkg: "./scheduler/internal/keyspaceapi", run: ".", below: []string{"scheduler/internal/keyspaceapi"}},
		{name: "cluster", pkg: "./tests/keyspaces", run: "TestRoutesOver", below: []string{"scheduler"}},
		{name: "script", pkg: "./cmd/flotilla/cli", run: "TestScripts/^keyspace$", below: []string{"cmd"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestPlanMutants does the same for plans.
func TestPlanMutants(t *testing.T) {
	(&suite{"plans", "plan-mutants", "plans.go", Plans, nil, []rig{
		{name: "model", pkg: "./tests/placement", run: "TestPlan", args: brief, below: []string{"scheduler"}},
	}}).run(t)
}

// TestLockWaitMutants does the same for waits for locks and deadlocks. Every mutant must be seen.
func TestLockWaitMutants(t *testing.T) {
	s := &suite{"lock waits", "wait-mutants", "lock_waits.go", LockWaits, nil, []rig{
		{name: "model", pkg: "./kv/internal/lockwait", run: ".", args: brief, below: []string{"kv/internal/lockwait"}},
		{name: "model", pkg: "./internal/waitgraph", run: ".", args: brief, below: []string{"internal/waitgraph"}},
		{name: "unit", pkg: "./kv/server", run: "Waiter", args: brief, below: []string{"kv/server", "kv/txn"}},
		{name: "stores", pkg: "./tests/lockwaits", run: "TestRings", args: brief, below: []string{"kv/internal/txnwire"}},
		{name: "unit", pkg: "./kv/internal/detector", run: ".", args: brief, below: []string{"kv/internal/detector"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestClosedTimeMutants does the same for closed times and reads on followers. Every mutant must be seen.
func TestClosedTimeMutants(t *testing.T) {
	s := &suite{"closed time", "closed-mutants", "closed_time.go", ClosedTime, nil, []rig{
		{name: "model", pkg: "./internal/closedtime", run: ".", args: brief, below: []string{"internal/closedtime"}},
		{name: "story", pkg: "./raftstore", run: "ClosedTime", args: brief},
		{name: "unit", pkg: "./kv/server", run: "Follower", args: brief, below: []string{"kv/server", "kv/txn/replica_read.go"}},
		{name: "unit", pkg: "./kv/internal/closedrpc", run: ".", args: brief, below: []string{"kv/internal/closedrpc"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestSlowRequestMutants does the same for the slow requests. Every mutant must be seen.
func TestSlowRequestMutants(t *testing.T) {
	s := &suite{"slow requests", "slow-mutants", "slow_requests.go", SlowRequests, nil, []rig{
		{name: "unit", pkg: "./kv/server", run: "Recorded|InThePhase", args: brief, below: []string{"kv/server", "kv/latch"}},
		{name: "unit", pkg: "./kv/backend/replicated", run: "Traces", args: brief, below: []string{"kv/raw"}},
		{name: "unit", pkg: "./kv/internal/slowlog", run: ".", args: brief, below: []string{"kv/internal/slowlog"}},
		{name: "unit", pkg: "./raftstore", run: "InThePhase", args: brief, below: []string{"raftstore"}},
		{name: "unit", pkg: "./scheduler/internal/storequery", run: ".", args: brief, below: []string{"scheduler"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestBackupMutants does the same for backup and restore.
func TestBackupMutants(t *testing.T) {
	(&suite{"backups", "backup-mutants", "backups.go", Backups, nil, []rig{
		{name: "unit", pkg: "./backup", run: "."},
	}}).run(t)
}

// TestLayerMutants does the same for incremental backups.
func TestLayerMutants(t *testing.T) {
	(&suite{"layers", "backup-mutants", "layers.go", Layers, nil, []rig{
		{name: "unit", pkg: "./backup", run: "Chain|FollowNotices|AReset|BetweenLayers|LastDurableTime|KeepsItsTime"},
	}}).run(t)
}

// TestFindingMutants does the same for the findings. Every mutant must be seen.
func TestFindingMutants(t *testing.T) {
	s := &suite{"findings", "finding-mutants", "findings.go", Findings, nil, []rig{
		{name: "unit", pkg: "./scheduler/internal/finding", run: ".", args: brief, below: []string{"scheduler/internal/finding"}},
		{name: "unit", pkg: "./scheduler/internal/inspector", run: ".", args: brief, below: []string{"scheduler/internal/inspector"}},
		{name: "unit", pkg: "./scheduler/internal/plan", run: "Survives", args: brief, below: []string{"scheduler/internal/plan"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestWatchCommandMutants does the same for kv watch and the example cache. Every mutant must be seen.
func TestWatchCommandMutants(t *testing.T) {
	s := &suite{"kv watch", "feed-mutants", "watch_command.go", WatchCommand, nil, []rig{
		{name: "unit", pkg: "./cmd/flotilla/internal/data", run: "TestWatch", args: brief, below: []string{"cmd"}},
		{name: "unit", pkg: "./examples/cache", run: ".", args: brief, below: []string{"examples"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestTransferMutants does the same for transfers. Every mutant must be seen.
func TestTransferMutants(t *testing.T) {
	s := &suite{"transfers", "transfer-mutants", "transfers.go", Transfers, nil, []rig{
		{name: "unit", pkg: "./snap", run: "BothSides|SlowLimit", args: brief, below: []string{"snap"}},
		{name: "unit", pkg: "./scheduler/internal/transfer", run: ".", args: brief, below: []string{"scheduler/internal/transfer"}},
		{name: "unit", pkg: "./scheduler/coordinator", run: "Transfer|Copy", args: brief, below: []string{"scheduler"}},
		{name: "stores", pkg: "./tests/transfers", run: "Restarts", args: brief, below: []string{"kv/node"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// TestSchedulerMutants does the same for the scheduler. Every mutant must be seen.
func TestSchedulerMutants(t *testing.T) {
	unit := func(pkg string, also ...string) rig {
		return rig{name: "unit", pkg: "./" + pkg, run: ".", args: brief, below: append(also, pkg)}
	}
	rigs := []rig{
		unit("scheduler/election"), unit("scheduler/tso"), unit("scheduler/id", "scheduler/storage"),
		unit("scheduler/cluster", "scheduler/storage"), unit("scheduler/checker", "scheduler/placement"),
		unit("scheduler/operator"), unit("scheduler/coordinator"), unit("raftstore/peer"),
		{name: "unit", pkg: "./scheduler/server", run: "Replacement|Confirms", args: brief, below: []string{"scheduler/internal/takeover", "scheduler/server", "scheduler/gc"}},
		{name: "placement", pkg: "./tests/placement", run: ".", args: []string{"-test.timeout=5m", "-test.failfast"},
			below: []string{"scheduler/placement", "scheduler/checker", "scheduler/schedulers", "scheduler/coordinator"}},
		{name: "sim", pkg: "./tests/sim", run: "TestSeeds$/^scheduler$",
			args: []string{"-seeds=1500", "-shrink=0"}, long: []string{"-seeds=12000", "-shrink=0"}},
	}
	s := &suite{"the scheduler", "scheduler-mutants", "scheduler.go", Scheduler, schedulerElsewhere, rigs}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}

// run returns the number of mutants that no rig has seen.
func (s *suite) run(t *testing.T) (survivors int) {
	t.Helper()
	repository, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	chosen := selected.among(s.mutants)
	if len(chosen) == 0 {
		t.Skip("-only names no mutant of this suite")
	}
	if *with != "" {
		s.rigs = slices.DeleteFunc(slices.Clone(s.rigs), func(r rig) bool { return !slices.Contains(strings.Split(*with, ","), r.name) })
		if len(s.rigs) == 0 {
			t.Fatalf("no rig is called %s", *with)
		}
	}
	known, err := readVerdicts(*keep)
	if err != nil {
		t.Fatal(err)
	}
	if right, err := s.judge(repository, t.TempDir(), "", nil); err != nil || len(right) > 0 {
		t.Fatalf("without a mutant the rigs fail already: %v, %v", right, err)
	}
	verdicts := make([]verdict, len(chosen))
	next := make(chan int)
	var workers sync.WaitGroup
	for range runtime.NumCPU() {
		workers.Go(func() {
			for i := range next {
				verdicts[i] = known.get(chosen[i].Name)
				if verdicts[i] == nil {
					verdicts[i] = s.plantAndJudge(t, repository, &chosen[i])
					known.put(t, chosen[i].Name, verdicts[i])
				}
				t.Logf("%d of %d: %s: %v", i+1, len(chosen), chosen[i].Name, verdicts[i])
			}
		})
	}
	for i := range chosen {
		next <- i
	}
	close(next)
	workers.Wait()
	if *keep != "" { // the page is of all that are known
		chosen, verdicts = known.among(s.mutants)
	}
	text := s.table(chosen, verdicts)
	if *out == "" {
		t.Log(text)
	} else if err := os.WriteFile(*out, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	dead := killed(verdicts)
	need := 80
	if *long {
		need = 95
	}
	if *only == "" && *with == "" && 100*dead < need*len(chosen) {
		t.Errorf("%d of %d mutants are seen, want %d %%", dead, len(chosen), need)
	}
	return len(chosen) - dead
}

// selected holds the names of -only.
var selected selection

func TestMain(m *testing.M) {
	flag.Parse()
	selected = newSelection(*only)
	m.Run()
	if unknown := selected.unknown(); len(unknown) > 0 {
		fmt.Fprintln(os.Stderr, "no mutant is called", strings.Join(unknown, " or "))
		os.Exit(1)
	}
}

// verdicts are those of mutants, by name, and the file they are kept in.
type verdicts struct {
	mu   sync.Mutex
	file string
	of   map[string]verdict
}

// readVerdicts takes what a file has, nothing if there is none.
func readVerdicts(file string) (*verdicts, error) {
	v := &verdicts{file: file, of: map[string]verdict{}}
	if file == "" {
		return v, nil
	}
	data, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return v, nil
	} else if err != nil {
		return nil, err
	}
	return v, json.Unmarshal(data, &v.of)
}

// get is the known verdict on a mutant that is not to be judged anew.
func (v *verdicts) get(name string) verdict {
	v.mu.Lock()
	defer v.mu.Unlock()
	if *only != "" {
		return nil
	}
	return v.of[name]
}

func (v *verdicts) put(t *testing.T, name string, found verdict) {
	t.Helper()
	v.mu.Lock()
	defer v.mu.Unlock()
	v.of[name] = found
	if v.file == "" || found == nil {
		return
	}
	data, err := json.MarshalIndent(v.of, "", "\t")
	if err == nil {
		err = os.WriteFile(v.file, data, 0o644)
	}
	if err != nil {
		t.Error(err)
	}
}

// among are the mutants of a list that have a verdict.
func (v *verdicts) among(list []Mutant) (known []Mutant, found []verdict) {
	for _, m := range list {
		if verdict, judged := v.of[m.Name]; judged {
			known, found = append(known, m), append(found, verdict)
		}
	}
	return known, found
}

// plantAndJudge makes a mutant and runs all rigs on it.
func (s *suite) plantAndJudge(t *testing.T, repository string, m *Mutant) verdict {
	t.Helper()
	dir, err := os.MkdirTemp(t.TempDir(), m.Name)
	if err != nil {
		t.Error(err)
		return nil
	}
	overlay, err := m.overlay(repository, dir)
	if err != nil {
		t.Error(err)
		return nil
	}
	v, err := s.judge(repository, dir, overlay, m)
	if err != nil {
		t.Errorf("%s: %v", m.Name, err)
	}
	_ = os.RemoveAll(dir) // the binaries are large; what is left goes with the test
	return v
}

// judge runs the rigs with an overlay and says which failed. One whose program does
// not contain the planted file cannot see it and is left out.
func (s *suite) judge(repository, dir, overlay string, m *Mutant) (verdict, error) {
	v, built := verdict{}, map[string]string{}
	for _, r := range s.rigs {
		if m != nil {
			contains, err := contains(repository, r.pkg, path.Dir(m.File))
			if err != nil {
				return nil, err
			} else if !contains && !r.processes || !r.runsOn(m) {
				continue
			}
		}
		binary := built[r.pkg]
		if binary == "" {
			var err error
			if binary, err = build(repository, dir, overlay, r.pkg); err != nil {
				return nil, err
			}
			built[r.pkg] = binary
		}
		env, err := r.environment(repository, dir, overlay)
		if err != nil {
			return nil, err
		}
		began := time.Now()
		passed, err := passes(filepath.Join(repository, r.pkg), binary, &r, env...)
		if err != nil {
			return nil, err
		}
		if passed {
			continue
		}
		if took, known := v[r.name]; !known || time.Since(began) < took {
			v[r.name] = time.Since(began)
		}
	}
	return v, nil
}

// overlay writes the file with the bug to dir, and what tells the toolchain to
// take it for the right one. It returns the path of the latter.
func (m *Mutant) overlay(root, dir string) (string, error) {
	text, err := m.plant(root)
	if err != nil {
		return "", err
	}
	planted := filepath.Join(dir, m.Name+".go")
	if err := os.WriteFile(planted, []byte(text), 0o600); err != nil {
		return "", fmt.Errorf("%s: %w", m.Name, err)
	}
	original, err := filepath.Abs(filepath.Join(root, m.File))
	if err != nil {
		return "", fmt.Errorf("%s: %w", m.Name, err)
	}
	table, err := json.Marshal(map[string]map[string]string{"Replace": {original: planted}})
	if err != nil {
		return "", fmt.Errorf("%s: %w", m.Name, err)
	}
	path := filepath.Join(dir, m.Name+".json")
	return path, os.WriteFile(path, table, 0o600)
}

// contains says whether the tests of a package are made with another package.
func contains(repository, pkg, other string) (bool, error) {
	cmd := exec.Command("go", "list", "-deps", "-test", "-f", "{{.Dir}}", pkg)
	cmd.Dir = repository
	said, err := cmd.Output()
	if err != nil {
		return false, fmt.Errorf("what %s is made of: %w", pkg, err)
	}
	return slices.Contains(strings.Split(string(said), "\n"), filepath.Join(repository, other)), nil
}

func build(repository, dir, overlay, pkg string) (string, error) {
	binary := filepath.Join(dir, strings.ReplaceAll(pkg[2:], "/", "-")+".test")
	args := []string{"test", "-c", "-vet=off", "-ldflags=-s -w", "-o", binary}
	if overlay != "" {
		args = append(args, "-overlay", overlay)
	}
	cmd := exec.Command("go", append(args, pkg)...)
	cmd.Dir = repository
	if said, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%s does not compile: %w\n%s", pkg, err, said)
	}
	return binary, nil
}

// environment builds flotilla for a rig that runs it, and returns the variables that the rig needs.
func (r *rig) environment(repository, dir, overlay string) ([]string, error) {
	if !r.processes {
		return nil, nil
	}
	binary := filepath.Join(dir, "flotilla")
	cmd := exec.Command("go", "build", "-ldflags=-s -w", "-overlay="+overlay, "-o", binary, "./cmd/flotilla")
	cmd.Dir = repository
	if said, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("flotilla does not compile: %w\n%s", err, said)
	}
	return []string{"FLOTILLA_BIN=" + binary, "TMPDIR=" + dir}, nil // a failed history keeps its data
}

// passes runs a rig in the directory of its package.
func passes(dir, binary string, r *rig, env ...string) (bool, error) {
	args := []string{"-test.run", r.run, "-test.failfast"}
	if r.skipTests != "" {
		args = append(args, "-test.skip", r.skipTests)
	}
	if *long && r.long != nil {
		args = append(args, r.long...)
	} else {
		args = append(args, r.args...)
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	// A bug may let a rig grow without end; the machine is not to suffer for it.
	bounded := append([]string{"-c", `ulimit -d 6000000; exec "$0" "$@"`, binary}, args...)
	cmd := exec.CommandContext(ctx, "sh", bounded...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), env...)
	said, err := cmd.CombinedOutput()
	if err == nil && bytes.Contains(said, []byte("no tests to run")) {
		return false, fmt.Errorf("%s: no tests", r.name)
	}
	return err == nil, nil
}

func killed(verdicts []verdict) (n int) {
	for _, v := range verdicts {
		if len(v) > 0 {
			n++
		}
	}
	return n
}

// table is the page: who sees which bug, and after how many seconds.
func (s *suite) table(chosen []Mutant, verdicts []verdict) string {
	var b strings.Builder
	form := "CI's form"
	if *long {
		form = "the long form"
	}
	fmt.Fprintf(&b, `# Mutants of %s

Bugs that were planted one at a time, and the rigs that saw them, in seconds from the start of the rig; a dash is a
rig that passed. Written by `+"`make %s`"+` in %s. The list is in tests/mutants/%s.

`, s.title, s.target, form, s.list)
	fmt.Fprintf(&b, "%d of %d are seen.", killed(verdicts), len(chosen))
	var alive []string
	seen := map[string]int{}
	for i, v := range verdicts {
		if len(v) == 0 {
			alive = append(alive, chosen[i].Name)
		}
		for name := range v {
			seen[name]++
		}
	}
	if len(alive) > 0 {
		fmt.Fprintf(&b, " Not seen: %s.", strings.Join(alive, ", "))
	}
	b.WriteString(" By rig:")
	for _, name := range s.columns() {
		fmt.Fprintf(&b, " %s %d,", name, seen[name])
	}
	page := strings.TrimSuffix(b.String(), ",") + ".\n\n"
	b.Reset()
	fmt.Fprintf(&b, "| mutant | what is wrong | %s |\n| --- | --- |%s\n",
		strings.Join(s.columns(), " | "), strings.Repeat(" --- |", len(s.columns())))
	for i, m := range chosen {
		fmt.Fprintf(&b, "| %s | %s |", m.Name, m.What)
		for _, name := range s.columns() {
			if took, seen := verdicts[i][name]; seen {
				fmt.Fprintf(&b, " %.1f |", took.Seconds())
			} else {
				b.WriteString(" - |")
			}
		}
		b.WriteString("\n")
	}
	if len(s.elsewhere) > 0 {
		b.WriteString("\nNot planted here:\n\n")
	}
	for _, e := range s.elsewhere {
		fmt.Fprintf(&b, "* %s: %s\n", e.Name, e.Why)
	}
	return page + b.String()
}
