package mutants

import "slices"

// suite is a list of mutants, and the rigs that must catch them.
type suite struct {
	name      string // for make mutants SUITE=name, so it must not change
	title     string
	mutants   []Mutant
	elsewhere []struct{ Name, Why string } // known bugs that this code cannot have
	survivors map[string]string            // by a mutant's name, why no test can catch it
	rigs      []rig                        // the cheapest first
}

var (
	brief      = []string{"-test.timeout=1m"}
	briefRapid = append(brief, "-rapid.nofailfile", "-rapid.shrinktime=1s")
)

// unit runs all tests of a package on its own mutants, and on those of some other packages.
func unit(pkg string, others ...string) rig {
	return rig{name: "unit", pkg: "./" + pkg, run: ".", args: brief, below: append(others, pkg)}
}

var suites = []suite{
	// Raft and storage.
	{
		name:      "raft",
		title:     "the Raft core",
		mutants:   List,
		elsewhere: elsewhere,
		rigs: []rig{
			{name: "unit", pkg: "./raft", run: ".", skipTests: "Stories|Random|SmallWorld|Oracle"},
			{name: "parts", pkg: "./raft/tracker", run: "."},
			{name: "parts", pkg: "./raft/quorum", run: "."},
			{name: "parts", pkg: "./raft/confchange", run: "."},
			{name: "stories", pkg: "./raft", run: "Stories"},
			{name: "world", pkg: "./raft", run: "SmallWorld", long: []string{"-world"}},
			{name: "oracle", pkg: "./raft", run: "Oracle"},
			{name: "random", pkg: "./raft", run: "Random", args: []string{"-seeds=999"}, long: []string{"-seeds=20000"}},
			{name: "sim", pkg: "./tests/sim", run: "TestSeeds$", args: []string{"-seeds=60"},
				long: []string{"-seeds=1000"}},
		},
	},
	{
		name:      "region",
		title:     "stores full of regions",
		mutants:   Regions,
		elsewhere: regionsElsewhere,
		rigs: []rig{
			{name: "core", pkg: "./raft", run: "Stories"},
			{name: "core", pkg: "./raft", run: "LogAgainstModel", args: briefRapid, below: []string{"raft/"}},
			{name: "unit", pkg: "./raftstore/admission", run: ".", below: []string{"raftstore/admission/"}},
			{name: "unit", pkg: "./raftstore/internal/backlog", run: ".", below: []string{"raftstore/internal/backlog/"}},
			{name: "unit", pkg: "./raftstore/apply", run: "."},
			{name: "unit", pkg: "./raftstore/peer", run: "."},
			{name: "stores", pkg: "./raftstore", run: ".", skipTests: "Simulation"},
			{name: "random", pkg: "./raftstore", run: "Simulation", long: []string{"-seeds=100"}},
			{name: "sim", pkg: "./tests/sim", run: "TestSeeds$/^stores$", args: []string{"-seeds=60", "-shrink=1"},
				long: []string{"-seeds=1000", "-shrink=1"}},
		},
	},
	{
		name:    "engine",
		title:   "engines that have aged or are damaged",
		mutants: Engines,
		rigs: []rig{
			{name: "unit", pkg: "./engine/badgerdb", args: []string{"-test.timeout=3m", "-test.failfast"},
				below: []string{"engine"},
				run:   "Level0|Restart|OpenView|Dropping|FullDisk|Verify|OfDamage|TableLost|ValueFileStays|AScanVerifies|DamageBeside"},
			{name: "unit", pkg: "./engine/pebbledb", run: "IsDropped|DoesNotFill|AfterASnapshot|LeftLevel0|EarlierCompaction|IdleEngine", args: brief,
				below: []string{"engine/pebbledb"}},
			{name: "unit", pkg: "./kv/txn", run: "DamagedLeader", args: brief, below: []string{"kv"}},
			{name: "unit", pkg: "./snap", run: "DamageHides", args: brief, below: []string{"snap"}},
			{name: "aging", pkg: "./tests/aging", run: "/badger", args: []string{"-duration=1m"},
				below: []string{"engine/badgerdb/write.go"}},
		},
	},
	{
		name:    "level",
		title:   "feature levels and expired values",
		mutants: Levels,
		rigs: []rig{
			{name: "raw", pkg: "./kv/raw", run: "Sweep", args: briefRapid, below: []string{"kv/raw"}},
			{name: "scheduler", pkg: "./scheduler/cluster", run: "Level|Floor", args: brief, below: []string{"scheduler/cluster"}},
			{name: "store", pkg: "./kv/internal/level", run: ".", args: brief, below: []string{"kv/internal"}},
			{name: "store", pkg: "./kv/node", run: "Level|Floor|Outlasts", args: brief,
				below: []string{"kv/node", "internal/fitness", "scheduler/server"}},
		},
	},
	{
		name:    "transfer",
		title:   "the list, the limits and the cancellation of transfers",
		mutants: Transfers,
		rigs: []rig{
			{name: "unit", pkg: "./snap", run: "BothSides|SlowLimit", args: brief, below: []string{"snap"}},
			{name: "unit", pkg: "./scheduler/internal/transfer", run: ".", args: brief,
				below: []string{"scheduler/internal/transfer"}},
			{name: "unit", pkg: "./scheduler/coordinator", run: "Transfer|Copy", args: brief,
				below: []string{"scheduler"}},
			{name: "stores", pkg: "./tests/transfers", run: "Restarts", args: brief, below: []string{"kv/node"}},
		},
	},

	// Transactions.
	{
		name:    "txn",
		title:   "transactions",
		mutants: Transactions,
		rigs: []rig{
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
			{name: "store", pkg: "./kv/server", run: "UnknownOutcome", args: brief, below: []string{"kv/server"}},
			{name: "client", pkg: "./kv/client", run: "."},
			{name: "sim", pkg: "./tests/sim", run: "TestSeeds$/^transactions$", args: []string{"-seeds=270", "-shrink=1"},
				long: []string{"-seeds=1000", "-shrink=1"}},
		},
	},
	{
		name:    "pessimistic",
		title:   "pessimistic locks",
		mutants: Pessimistic,
		rigs: []rig{
			{name: "unit", pkg: "./kv/txn", run: "TestPessimistic|AgreeWithModel", args: briefRapid,
				below: []string{"kv/mvcc", "kv/txn"}},
			{name: "unit", pkg: "./kv/txn/memlock", run: "TableEqualsEngine", args: briefRapid,
				below: []string{"kv/txn/memlock"}},
			{name: "server", pkg: "./kv/server", run: "TestPessimistic", args: brief,
				below: []string{"kv/server", "kv/internal/txnwire"}},
		},
	},
	{
		name:    "txn-sim",
		title:   "locks and closed times in the simulation",
		mutants: SimulatedLocks,
		rigs: []rig{
			{name: "sim", pkg: "./tests/sim", run: "TestSeeds$/^transactions$", args: []string{"-seeds=650", "-shrink=1"}},
		},
	},
	{
		name:    "max-ts",
		title:   "the max_ts of keyspaces",
		mutants: slices.Concat(SimulatedMaxTS, MaxTSRules),
		rigs: []rig{
			{name: "unit", pkg: "./kv/txn", run: "TestMaxTS", args: brief, below: []string{"kv/txn"}},
			{name: "stores", pkg: "./tests/keyspaces", run: "ReadsRaiseNoCommit", args: []string{"-test.timeout=3m"}, below: []string{"kv/node"}},
		},
	},
	{
		name:    "max-ts-sim",
		title:   "the max_ts of keyspaces in the simulation",
		mutants: SimulatedMaxTS,
		rigs: []rig{
			{name: "sim", pkg: "./tests/sim", run: "TestSeeds$/^transactions-in-keyspaces$", args: []string{"-seeds=400", "-shrink=1"}},
		},
	},
	{
		name:    "scan",
		title:   "the runs of deleted keys that scans skip",
		mutants: Scans,
		rigs:    []rig{unit("kv/internal/deletedruns", "kv/mvcc", "kv/txn")},
	},
	{
		name:    "expiry",
		title:   "the deadlines of transactional keys",
		mutants: Expiry,
		rigs: []rig{
			unit("kv/expiry"),
			{name: "unit", pkg: "./kv/resolvelock", run: "StalePessimisticLock", args: brief,
				below: []string{"kv/resolvelock"}},
			{name: "sim", pkg: "./tests/sim", run: "TestExpiry$", args: []string{"-last=200", "-shrink=1"},
				long: []string{"-last=1000", "-shrink=1"}},
		},
	},
	{
		name:    "wait",
		title:   "waits for locks and deadlocks",
		mutants: LockWaits,
		rigs: []rig{
			{name: "model", pkg: "./kv/internal/lockwait", run: ".", args: brief,
				below: []string{"kv/internal/lockwait"}},
			{name: "model", pkg: "./kv/waitgraph", run: ".", args: brief, below: []string{"kv/waitgraph"}},
			{name: "unit", pkg: "./kv/server", run: "Waiter", args: brief, below: []string{"kv/server", "kv/txn"}},
			{name: "stores", pkg: "./tests/lockwaits", run: "TestRings", args: brief,
				below: []string{"kv/internal/txnwire"}},
			{name: "unit", pkg: "./kv/node", run: "TheDetector|OnlyANewConnection", args: brief, below: []string{"kv/node"}},
		},
	},
	{
		name:    "closed",
		title:   "closed times and reads on followers",
		mutants: ClosedTime,
		rigs: []rig{
			{name: "model", pkg: "./kv/closedtime", run: ".", args: brief, below: []string{"kv/closedtime"}},
			{name: "story", pkg: "./raftstore", run: "ClosedTime", args: brief},
			{name: "unit", pkg: "./kv/server", run: "Follower", args: brief,
				below: []string{"kv/server", "kv/txn/replica_read.go"}},
			{name: "unit", pkg: "./kv/internal/closedrpc", run: ".", args: brief,
				below: []string{"kv/internal/closedrpc"}},
		},
	},
	{
		name:    "gc",
		title:   "the safe points of garbage collection",
		mutants: SafePoints,
		rigs: []rig{
			{name: "unit", pkg: "./scheduler/gc", run: ".", skipTests: "Model", args: brief},
			{name: "model", pkg: "./scheduler/gc", run: "Model", args: brief, long: []string{"-seeds=1000"}},
		},
	},
	{
		name:    "client-lock",
		title:   "the client's locks, serializable transactions and views",
		mutants: ClientLocks,
		rigs: []rig{
			{name: "client", pkg: "./kv/client", run: "Pessimistic|Serializable|View", args: []string{"-test.timeout=3m"}}, // longer than the tests wait
		},
	},

	// The change feed and backups.
	{
		name:    "feed",
		title:   "the change feed and kv watch",
		mutants: slices.Concat(Feed, WatchCommand),
		rigs: []rig{
			{name: "unit", pkg: "./kv/feed", run: ".", args: brief},
			{name: "sim", pkg: "./tests/sim", run: "TestWatches$", args: []string{"-last=100", "-shrink=1"},
				long: []string{"-last=1000", "-shrink=1"}},
			{name: "seed", pkg: "./tests/sim", run: "TestSeed$", args: []string{"-tenant=watches", "-seed=233"}},
			{name: "seed", pkg: "./tests/sim", run: "TestSeed$", args: []string{"-tenant=watches", "-seed=1504"}},
			{name: "unit", pkg: "./cmd/flotilla/internal/data", run: "TestWatch", args: brief, below: []string{"cmd"}},
			{name: "unit", pkg: "./examples/cache", run: ".", args: brief, below: []string{"examples"}},
		},
	},
	{
		name:    "feed-service",
		title:   "the gRPC service of the change feed",
		mutants: FeedService,
		rigs: []rig{
			{name: "cluster", pkg: "./tests/watches", run: "^TestProtocol", args: brief,
				below: []string{"kv/internal/feedrpc"}},
		},
	},
	{
		name:    "outages",
		title:   "watches after a start from older disks",
		mutants: Outages,
		rigs: []rig{
			{name: "unit", pkg: "./scheduler/internal/outages", run: "Outage", args: brief, below: []string{"scheduler"}},
			{name: "story", pkg: "./kv/feed", run: "Outage|MarksAreRecorded", args: brief, below: []string{"kv/feed"}},
			{name: "cluster", pkg: "./tests/watches", run: "RestartsResetNoWatch", args: brief, below: []string{"kv/node"}},
		},
	},
	{
		name:    "recovery",
		title:   "the recovery from a lost majority",
		mutants: Recovery,
		rigs: []rig{
			unit("scheduler/recovery"),
			{name: "unit", pkg: "./kv/feed", run: "Floor", args: brief, below: []string{"kv/feed"}},
			{name: "unit", pkg: "./kv/txn", run: "AFloor", args: brief, below: []string{"kv/txn"}},
			{name: "exploration", pkg: "./raftstore", run: "EveryRangeIsServed", args: []string{"-loss-seeds=12"},
				long: []string{"-loss-seeds=100"}, below: []string{"raftstore", "scheduler/recovery"}},
		},
	},
	{
		name:    "reset",
		title:   "the reset times of range deletions",
		mutants: ResetTimes,
		rigs: []rig{
			{name: "story", pkg: "./raftstore", run: "Floor|ResetTime", args: brief, below: []string{"raftstore"}},
			{name: "unit", pkg: "./kv/txn", run: "ResetTime", args: brief, below: []string{"kv/txn"}},
			{name: "unit", pkg: "./kv/internal/level", run: "Since", args: brief, below: []string{"kv/internal"}},
			{name: "unit", pkg: "./scheduler/server", run: "FeedsBegin", args: brief,
				below: []string{"scheduler/server"}},
			{name: "cluster", pkg: "./kv/node", run: "OlderDisksAreAccepted", args: brief,
				below: []string{"scheduler/coordinator"}},
		},
	},
	{
		name:    "client-watch",
		title:   "the client's watches",
		mutants: ClientWatches,
		rigs: []rig{
			{name: "sequence", pkg: "./kv/client/internal/changes", run: ".", args: brief,
				below: []string{"kv/client/internal/changes"}},
			{name: "model", pkg: "./kv/client/internal/watch", run: ".", args: brief, below: []string{"kv/client"}},
			{name: "stories", pkg: "./tests/watches", run: "TestClient(Sees|InKeyspaces|Checks)", args: brief,
				below: []string{"kv/client/internal/watch/start.go", "kv/client/internal/scope"}},
		},
	},
	{
		name:    "backup",
		title:   "full and incremental backups, and restore",
		mutants: slices.Concat(Backups, Layers),
		rigs: []rig{
			{name: "unit", pkg: "./backup", run: "."},
		},
	},
	{
		name:    "standby",
		title:   "a standby, its promotion, and the demotion of its source",
		mutants: Standbys,
		rigs: []rig{
			{name: "role", pkg: "./scheduler/internal/standby/role", run: ".", below: []string{"scheduler/internal/standby/role"}},
			{name: "exploration", pkg: "./scheduler/internal/standby/exploration", run: ".", below: []string{"scheduler/internal/standby/role", "internal/standby/promotion"}},
			{name: "etcd", pkg: "./etcd/etcdstore", run: "Promot", below: []string{"etcd/etcdstore"}},
			{name: "handshake", pkg: "./security", run: "OtherSite", below: []string{"security"}},
			{name: "tail", pkg: "./backup/internal/layer", run: "Tail|EveryListed", below: []string{"backup/internal/layer"}},
			{name: "start", pkg: "./scheduler/internal/standby", run: ".", below: []string{"scheduler/internal/standby/start_check.go"}},
			{name: "stories", pkg: "./backup", run: "Standby|Promotion|Demotion|PlannedSwitch|OldSite"},
			{name: "pair", pkg: "./kv/client", run: "Pair|Promotion", below: []string{"kv/client", "kv/request"}},
		},
	},

	{
		name:    "outcomes",
		title:   "the outcomes of transactions, against range deletions and readers",
		mutants: Outcomes,
		rigs: []rig{
			{name: "unit", pkg: "./kv/txn", run: "Fence|DeletedRecords", args: brief, below: []string{"kv/txn"}},
			{name: "cluster", pkg: "./tests/keyspaces", run: "^TestReader|DropOfV2", args: brief, below: []string{"kv/server"}},
		},
	},

	// Keyspaces and rights.
	{
		name:    "gate",
		title:   "keyspaces and rights on a store",
		mutants: Gate,
		rigs: []rig{
			{name: "table", pkg: "./kv/server", run: "Keyspace", args: brief,
				below: []string{"kv/server/groups.go", "kv/internal/gate"}},
			{name: "rules", pkg: "./kv/internal/gate", run: "Keyspace", args: brief, below: []string{gateRules}},
			{name: "backup", pkg: "./tests/keyspaces", run: "^TestBackupPermissionDecides", args: brief,
				below: []string{"kv/internal/gate/backup.go"}},
			{name: "unit", pkg: "./kv/internal/keptcatalog", run: ".", args: brief, below: []string{keptCatalog}},
			{name: "cluster", pkg: "./tests/keyspaces", run: "^TestStore", args: brief,
				below: []string{"kv/node", "kv/server/split_region.go"}},
		},
	},
	{
		name:    "rights",
		title:   "the rights on the scheduler, and for revoked certificates",
		mutants: Rights,
		rigs: []rig{
			{name: "table", pkg: "./tests/roles", run: "TestRights", args: brief},
			{name: "stories", pkg: "./tests/keyspaces", run: "TestAccess", args: brief,
				below: []string{"scheduler/internal/access/port.go", "scheduler/internal/access/describe.go"}},
		},
	},
	{
		name:    "forwarding",
		title:   "the names that gateways forward",
		mutants: Forwarding,
		rigs: []rig{
			{name: "names", pkg: "./internal/caller"},
			{name: "stories", pkg: "./tests/gateway", run: "TestRightsThroughAGateway", args: []string{"-test.timeout=3m"}}, // longer than the tests wait
		},
	},
	{
		name:    "access",
		title:   "the console's hosts, sessions and key browser",
		mutants: ConsoleAccess,
		rigs: []rig{
			{name: "unit", pkg: "./internal/rpc/browser", run: ".", args: brief, below: []string{"security"}},
			{name: "unit", pkg: "./cmd/flotilla/internal/webconsole", run: ".", skipTests: "Frozen", args: brief,
				below: []string{"cmd"}},
			{name: "unit", pkg: "./scheduler/internal/keybrowser", run: "Pages|BadRequests", args: brief,
				below: []string{"scheduler", "kv"}},
		},
	},
	{
		name:    "catalog",
		title:   "the creation, drop and recovery of keyspaces",
		mutants: Catalog,
		rigs: []rig{
			{name: "unit", pkg: "./scheduler/internal/catalog", run: ".", args: []string{"-test.failfast"},
				below: []string{"scheduler"}},
			{name: "cluster", pkg: "./tests/keyspaces", run: "TestCatalog",
				below: []string{"raftstore", "scheduler/internal/catalog/storedata"}},
		},
	},
	{
		name:    "keyspace-route",
		title:   "the routes and commands of keyspaces",
		mutants: KeyspaceRoutes,
		rigs: []rig{
			{name: "unit", pkg: "./scheduler/internal/keyspaceapi", run: ".",
				below: []string{"scheduler/internal/keyspaceapi"}},
			{name: "cluster", pkg: "./tests/keyspaces", run: "TestRoutesOver", below: []string{"scheduler"}},
			{name: "script", pkg: "./cmd/flotilla/cli", run: "TestScripts/^keyspace$", below: []string{"cmd"}},
		},
	},
	{
		name:    "client-keyspace",
		title:   "the client and the commands in a keyspace",
		mutants: ClientKeyspaces,
		rigs: []rig{
			{name: "client", pkg: "./kv/client", run: "Keyspace", args: brief, below: []string{"kv/client"}},
			{name: "commands", pkg: "./cmd/flotilla/internal/data", run: "Keyspace", args: brief, below: []string{"cmd"}},
			{name: "stories", pkg: "./tests/keyspaces", run: "DeadClient", args: brief, below: []string{"scheduler"}},
		},
	},

	// The scheduler.
	{
		name:      "scheduler",
		title:     "the scheduler's election, allocators, repair and balancing",
		mutants:   Scheduler,
		elsewhere: schedulerElsewhere,
		rigs: []rig{
			unit("scheduler/election"),
			unit("scheduler/tso"),
			unit("scheduler/id", "scheduler/storage"),
			unit("scheduler/cluster", "scheduler/storage"),
			unit("scheduler/checker", "scheduler/placement"),
			unit("scheduler/operator"),
			unit("scheduler/coordinator"),
			unit("raftstore/peer"),
			{name: "unit", pkg: "./scheduler/server", run: "Replacement|Confirms", args: brief,
				below: []string{"scheduler/internal/takeover", "scheduler/server", "scheduler/gc"}},
			{name: "placement", pkg: "./tests/placement", run: ".", args: []string{"-test.timeout=5m", "-test.failfast"},
				below: []string{"scheduler/placement", "scheduler/checker", "scheduler/schedulers", "scheduler/coordinator"}},
			{name: "sim", pkg: "./tests/sim", run: "TestSeeds$/^scheduler$",
				args: []string{"-seeds=1500", "-shrink=0"}, long: []string{"-seeds=12000", "-shrink=0"}},
		},
	},
	{
		name:    "plan",
		title:   "plans",
		mutants: Plans,
		rigs: []rig{
			{name: "model", pkg: "./tests/placement", run: "TestPlan", args: brief, below: []string{"scheduler"}},
		},
	},
	{
		name:    "watch",
		title:   "the watch of the topology",
		mutants: Watch,
		rigs: []rig{
			{name: "unit", pkg: "./scheduler/internal/topology", run: ".", args: brief,
				below: []string{"scheduler/internal/topology", "scheduler/cluster", "scheduler/operator"}},
			{name: "server", pkg: "./scheduler/server", run: "LongPoll|StalledWatchers|MeetsADemand",
				below: []string{"scheduler/api", "scheduler/server"}},
		},
	},
	{
		name:    "event",
		title:   "the audit log and the client's cache",
		mutants: slices.Concat(Events, WatchedCache),
		rigs: []rig{
			{name: "unit", pkg: "./kv/client/internal/cache", run: ".", args: brief, below: []string{"kv/client"}},
			{name: "unit", pkg: "./scheduler/internal/events", run: ".", args: brief,
				below: []string{"scheduler/internal/events"}},
			{name: "unit", pkg: "./scheduler/server", run: "TestEvents", args: brief,
				below: []string{"scheduler/server/audit"}},
		},
	},
	{
		name:    "figure",
		title:   "the load and its history",
		mutants: Figures,
		rigs: []rig{
			{name: "unit", pkg: "./scheduler/internal/figures", run: ".", skipTests: "16MiB", args: brief,
				below: []string{"scheduler/internal/figures"}},
			{name: "unit", pkg: "./scheduler/internal/heat", run: ".", args: brief,
				below: []string{"scheduler/internal/heat"}},
			{name: "unit", pkg: "./kv/server", run: "TestFigures", args: brief, below: []string{"kv/server"}},
		},
	},
	{
		name:    "finding",
		title:   "the findings",
		mutants: Findings,
		rigs: []rig{
			{name: "unit", pkg: "./scheduler/internal/finding", run: ".", args: brief,
				below: []string{"scheduler/internal/finding"}},
			{name: "unit", pkg: "./scheduler/internal/inspector", run: ".", args: brief,
				below: []string{"scheduler/internal/inspector"}},
			{name: "unit", pkg: "./scheduler/internal/plan", run: "Survives", args: brief,
				below: []string{"scheduler/internal/plan"}},
		},
	},
	{
		name:    "fitness",
		title:   "weak stores and broken links",
		mutants: Fitness,
		rigs: []rig{
			{name: "unit", pkg: "./internal/fitness", run: ".", args: brief,
				below: []string{"internal/fitness"}},
			{name: "unit", pkg: "./raftstore", run: "HandsOver|LeadersStay|BrokenLinks",
				below: []string{"raftstore"}},
			{name: "unit", pkg: "./scheduler/internal/plan", run: "BrokenLinks", args: brief,
				below: []string{"scheduler/internal/replica"}},
			{name: "unit", pkg: "./tests/placement", run: "BrokenLink",
				below: []string{"scheduler/placement"}},
		},
	},
	{
		name:    "can-stop",
		title:   "the check before a restart",
		mutants: CanStop,
		rigs: []rig{
			{name: "unit", pkg: "./internal/hosts/canstop", run: ".", args: brief,
				below: []string{"internal/hosts/canstop"}},
		},
	},

	// The gateway.
	{
		name:    "gateway-server",
		title:   "the gateway's server",
		mutants: GatewayServer,
		rigs: []rig{
			{name: "stories", pkg: "./tests/gateway", run: "TestGRPCCounts|TestServerLets|QueueForTheLock|ApplicationsShare", args: brief},
		},
	},
	{
		name:    "gateway-chaos",
		title:   "the gateway, for the checkers of histories",
		mutants: GatewayHistories,
		rigs: []rig{
			{name: "histories", pkg: "./tests/cluster", run: "TestGatewaysUnderChaos",
				long: []string{"-gateway-rounds=15"}, processes: true},
		},
	},
	{
		name:    "elections",
		title:   "locks, elections and safe retries",
		mutants: Elections,
		rigs: []rig{
			{name: "unit", pkg: "./kv/client/lock", run: "Former|Unknown|ContextEnds|SlowAndBlocked"},
			{name: "chaos", pkg: "./tests/cluster", run: "TestLocksUnderChaos",
				long: []string{"-lock-rounds=10"}, processes: true},
		},
	},
	{
		name:    "versions",
		title:   "conditions on versions, and the kind of a plain call",
		mutants: Versions,
		rigs: []rig{
			{name: "gateway", pkg: "./gateway/internal/core", run: "AgreeWithAMap|UnchangedRange|WasDestroyed", args: brief},
			{name: "client", pkg: "./kv/client", run: "PlainCalls|EveryRead|UpdateSettles", args: brief},
			{name: "permissions", pkg: "./tests/keyspaces", run: "PlainCalls", args: brief},
		},
	},
	{
		name:    "http",
		title:   "the gateway's HTTP routes",
		mutants: HTTP,
		rigs: []rig{
			{name: "unit", pkg: "./gateway/internal/httpapi", run: "Conditions|IncompleteBody|ForeignPages", args: brief},
			{name: "sites", pkg: "./gateway/internal/core", run: "Site|NotServing", args: brief},
		},
	},
	{
		name:    "etcd",
		title:   "the store behind etcd's API",
		mutants: Etcd,
		rigs: []rig{
			{name: "unit", pkg: "./etcd/etcdstore", run: "Test", args: []string{"-test.timeout=5m"}},
			{name: "virtual time", pkg: "./gateway/internal/roundtrips", run: "Lease|Sequencer", args: brief},
			{name: "watches", pkg: "./gateway/internal/etcdapi", run: "QuietWatch", args: brief},
		},
	},
	{
		name:    "sequencer",
		title:   "the sequencer, for its exploration",
		mutants: Sequencer,
		rigs: []rig{
			{name: "exploration", pkg: "./gateway/internal/roundtrips", run: "TestExploration",
				args: []string{"-seeds=30"}, long: []string{"-seeds=300"}},
		},
	},

	// Commands and operation.
	{
		name:    "shell",
		title:   "kv shell",
		mutants: Shell,
		rigs: []rig{
			{name: "unit", pkg: "./cmd/flotilla/internal/shell", run: ".", args: brief,
				below: []string{"cmd/flotilla/internal/shell"}},
			{name: "unit", pkg: "./cmd/flotilla/internal/lineedit", run: ".", args: brief,
				below: []string{"cmd/flotilla/internal/lineedit/decoder.go"}},
			{name: "terminal", pkg: "./cmd/flotilla/internal/data", run: "TestShell", args: brief,
				below: []string{"cmd/flotilla/internal/lineedit/terminal.go"}},
		},
	},
	{
		name:    "doctor",
		title:   "flotilla doctor",
		mutants: Doctor,
		rigs: []rig{
			{name: "unit", pkg: "./cmd/flotilla/internal/doctor", run: ".", args: brief},
		},
	},
	{
		name:    "slow",
		title:   "slow requests",
		mutants: SlowRequests,
		rigs: []rig{
			{name: "unit", pkg: "./kv/server", run: "Recorded|InThePhase", args: brief,
				below: []string{"kv/server", "kv/latch"}},
			{name: "unit", pkg: "./kv/backend/replicated", run: "Traces", args: brief, below: []string{"kv/raw"}},
			{name: "unit", pkg: "./kv/internal/slowlog", run: ".", args: brief, below: []string{"kv/internal/slowlog"}},
			{name: "unit", pkg: "./raftstore", run: "InThePhase", args: brief, below: []string{"raftstore"}},
			{name: "unit", pkg: "./scheduler/internal/storequery", run: ".", args: brief, below: []string{"scheduler"}},
		},
	},
	{
		name:    "container",
		title:   "probes and outdated DNS records",
		mutants: Containers,
		rigs: []rig{
			{name: "unit", pkg: "./kv/node", run: "Readiness|OthersReachIt", args: brief, below: []string{"kv/node"}},
			{name: "unit", pkg: "./cmd/flotilla/internal/ready", run: ".", args: brief, below: []string{"cmd"}},
			{name: "unit", pkg: "./kv/client", run: "DialledAgain", args: brief, below: []string{"kv/client"}},
			{name: "unit", pkg: "./scheduler/internal/storecall", run: ".", args: brief, below: []string{"internal/rpc/storeconn"}},
		},
	},
	{
		name:    "notify",
		title:   "what the servers report to systemd",
		mutants: Notify,
		rigs: []rig{
			{name: "process", pkg: "./tests/packages", run: "TestServersNotifySystemd"},
		},
	},
}
