package layout

// A layer is one row of the layering table: which packages of the project the
// package may import. Names are relative to the module; "x/..." means x and all
// below it. A package without a row is a finding: it has no place yet.
type layer struct {
	pkg string
	may []string
}

// layers is the design. Imports point down; the two towers (kv with raftstore,
// and scheduler) meet only on the wire, in embedded, cmd and tests. The bridges are
// scheduler/client and kv/client, which know the wire and nothing of their servers.
var layers = []layer{
	// The ground floor.
	{"env", nil},
	{"internal/errcode", nil},
	{"quantity", nil},
	{"complaint", []string{"internal/errcode"}},
	{"network", nil},
	{"internal/browser", []string{"internal/errcode"}},
	{"security", []string{"internal/browser", "internal/errcode", "network"}},
	{"logging", nil},
	{"datadir", []string{"internal/errcode"}},
	{"probe", []string{"network", "security"}},
	{"proto/reflection", nil},
	{"security/authority", []string{"security"}},
	{"security/securitytest", []string{"security", "security/authority"}},
	{"proto", nil},
	{"proto/codec", nil},
	{"proto/unknown", nil},
	{"proto/refusal", []string{"proto/unknown"}},
	{"proto/decided", []string{"proto/unknown"}},
	{"internal/feature", nil},
	{"proto/kind", []string{"internal/feature", "proto/unknown"}},
	{"proto/oldcopy", []string{"proto/unknown"}},
	{"proto/storefacts", []string{"proto/unknown"}},
	{"internal/testlength", nil},
	{"internal/phase", nil},
	{"internal/inspectpb", nil},
	{"internal/demohook", nil},
	{"internal/s3test", nil},
	{"internal/figurespb", nil},
	{"internal/waitpb", nil},
	{"internal/waitgraph", []string{"internal/waitpb"}},
	{"internal/closedpb", nil},
	{"internal/kvfields", []string{"proto/unknown"}},
	{"internal/backupreport", []string{"proto/kind", "proto/unknown"}},
	{"internal/raftframe", []string{"proto/unknown"}},
	{"internal/vitals", []string{"proto/unknown"}},
	{"internal/stagedstore", []string{"proto/unknown"}},
	{"internal/settingscopy", []string{"proto/unknown"}},
	{"internal/transferwire", []string{"proto/unknown"}},
	{"proto/gcpb", []string{"proto/unknown"}},
	{"proto/feedpb", nil},
	{"proto/topologypb", nil},

	// Consensus.
	{"raft/quorum", nil},
	{"raft/tracker", []string{"raft/quorum"}},
	{"raft/confchange", []string{"raft/quorum", "raft/tracker"}},
	{"raft", []string{"raft/quorum", "raft/tracker", "raft/confchange"}},
	{"raft/rafttest", []string{"raft", "raft/quorum", "raft/confchange"}},

	// Disks.
	{"engine", []string{"internal/errcode"}},
	{"engine/badgerdb", []string{"engine", "engine/badgerdb/blob"}},
	{"engine/badgerdb/blob", nil},
	{"engine/pebbledb", []string{"engine"}},
	{"engine/memdb", []string{"engine"}},
	{"engine/enginetest", []string{"engine"}},
	{"snap", []string{"env", "engine"}},

	// A store full of regions.
	{"raftstore/region", nil},
	{"raftstore/keys", nil},
	{"raftstore/logstore", []string{"raft"}},
	{"raftstore/apply", []string{"engine", "raftstore/keys", "raftstore/region", "snap"}},
	{"raftstore/internal/lease", nil},
	{"raftstore/internal/flushed", nil},
	{"raftstore/internal/readqueue", nil},
	{"raftstore/internal/packed", nil},
	{"raftstore/internal/contacts", nil},
	{"raftstore/internal/members", nil},
	{"raftstore/peer", []string{"raftstore/internal/members", "raftstore/internal/contacts", "raftstore/internal/readqueue", "raftstore/internal/packed", "raftstore/internal/lease", "raftstore/internal/flushed", "internal/raftframe", "proto/refusal", "raft", "raftstore/keys", "raftstore/region", "raftstore/logstore", "raftstore/apply", "snap"}}, // proposals carry an engine.Batch; the peer writes nothing
	{"raftstore/loop", nil},
	{"raftstore/slowscore", nil},
	{"raftstore/logwriter", []string{"raftstore/logstore", "raftstore/loop", "raftstore/slowscore"}},
	{"raftstore/liveness", []string{"raftstore/loop", "raftstore/peer"}},
	{"raftstore/traffic", []string{"internal/figurespb", "raftstore/region"}},
	{"raftstore/worker", []string{"raftstore/loop", "raftstore/peer", "raftstore/apply", "raftstore/logstore", "raftstore/keys", "engine", "snap"}},
	{"raftstore/recovery", []string{"engine", "snap", "raftstore/region", "raftstore/keys", "raftstore/logstore", "raftstore/apply", "raftstore/peer", "raftstore/worker"}},
	{"raftstore/admission", []string{"internal/raftframe", "raft", "raftstore/region", "raftstore/apply", "raftstore/peer"}},
	{"raftstore/internal/idmap", nil},
	{"raftstore/internal/claims", []string{"raftstore/apply"}},
	{"raftstore/internal/retired", nil},
	{"raftstore/internal/backlog", []string{"raftstore/apply"}},
	{"raftstore/internal/mailbox", []string{"raftstore/peer"}},
	{"raftstore/internal/throttle", []string{"raftstore/loop", "raftstore/region", "raftstore/worker"}},
	{"raftstore/internal/enginewatch", []string{"engine", "raftstore/loop", "raftstore/slowscore"}},
	{"raftstore/internal/diskguard", []string{"engine", "raftstore/loop", "raftstore/peer", "raftstore/region"}},
	{"raftstore/internal/splitter", []string{"engine", "env", "raftstore/apply", "raftstore/loop", "raftstore/peer", "raftstore/region", "raftstore/worker"}},
	{"raftstore", []string{"internal/vitals", "internal/phase", "internal/raftframe", "env", "quantity", "complaint", "proto/oldcopy", "proto/refusal", "proto/storefacts", "raft", "engine", "snap", "raftstore/region", "raftstore/keys", "raftstore/logstore",
		"raftstore/apply", "raftstore/peer", "raftstore/worker",
		"raftstore/internal/...", "raftstore/loop", "raftstore/logwriter", "raftstore/liveness", "raftstore/traffic", "raftstore/recovery", "raftstore/admission", "internal/figurespb"}},
	{"raftstore/fsck", []string{"raftstore/recovery", "engine", "snap", "security", "raftstore/region", "raftstore/keys", "raftstore/logstore",
		"raftstore/apply", "raftstore/peer"}},
	{"raftstore/transport", []string{"internal/raftframe", "snap", "network", "proto/codec"}},

	// What a request means.
	{"kv/latch", []string{"internal/phase", "env"}},
	{"kv/backend", []string{"internal/phase", "engine", "raftstore/region"}},
	{"kv/backend/backendtest", []string{"kv/backend", "engine", "raftstore/region"}},
	{"kv/backend/replicated", []string{"internal/phase", "kv/backend", "env", "raftstore", "raftstore/region"}},
	{"kv/backend/local", []string{"kv/backend", "engine", "raftstore/region"}},
	{"kv/request", []string{"internal/phase", "env", "kv/backend", "raftstore/region"}},
	{"kv/mvcc", []string{"engine"}},
	{"internal/keyspace", []string{"internal/errcode", "kv/mvcc", "proto/kind"}},
	{"internal/catalogwire", []string{"internal/keyspace", "proto/kind", "proto/unknown"}},
	{"internal/caller", []string{"internal/errcode", "internal/keyspace", "security", "security/authority"}},
	{"kv/txn/memlock", []string{"engine", "kv/mvcc"}},
	{"kv/txn/percolator", []string{"kv/mvcc", "kv/request"}},
	{"internal/closedtime", []string{"env", "internal/closedpb", "internal/phase", "raftstore/region"}},
	{"kv/txn", []string{"internal/waitpb", "kv/internal/lockwait", "internal/closedpb", "internal/closedtime", "internal/phase", "engine", "env", "kv/backend", "raftstore/region", "kv/request", "kv/mvcc", "kv/txn/percolator", "kv/txn/memlock", "kv/latch"}},
	{"kv/raw", []string{"kv/mvcc", "internal/phase", "engine", "env", "kv/backend", "kv/latch", "kv/request", "raftstore/region"}},
	{"kv/gc", []string{"engine", "env", "kv/txn", "raftstore/region"}},
	{"kv/internal/figures", []string{"internal/figurespb"}},
	{"kv/internal/lockwait", []string{"engine", "env", "internal/phase", "internal/waitgraph", "internal/waitpb", "kv/mvcc", "kv/txn/percolator", "raftstore/region"}},
	{"kv/internal/detector", []string{"internal/waitgraph", "internal/waitpb", "network", "scheduler/client"}},
	{"internal/feed", []string{"engine", "env", "internal/closedtime", "kv/backend", "kv/mvcc", "kv/raw", "kv/request", "kv/txn/memlock", "proto/feedpb", "raftstore/region"}},
	{"kv/internal/closedrpc", []string{"internal/closedpb", "internal/closedtime", "kv/internal/intake", "kv/txn", "network"}},
	{"kv/internal/workers", nil},
	{"kv/internal/intake", []string{"internal/phase", "raftstore/region"}},
	{"kv/internal/contexts", nil},
	{"kv/internal/textsum", nil},
	{"kv/internal/addressbook", []string{"kv/internal/textsum", "datadir"}},
	{"kv/internal/newerfields", []string{"proto/unknown"}},
	{"kv/internal/keptcatalog", []string{"kv/internal/textsum", "env", "internal/keyspace", "proto/kind"}},
	{"kv/internal/gate", []string{"env", "internal/caller", "internal/keyspace", "internal/kvfields", "internal/waitpb", "kv/backend", "kv/internal/intake",
		"kv/internal/lockwait", "kv/internal/newerfields", "kv/internal/txnwire", "kv/request", "raftstore/region", "security"}},
	{"kv/internal/wholemessages", nil},
	{"kv/internal/feedrpc", []string{"internal/feed", "internal/keyspace", "kv/internal/arrival", "kv/internal/gate", "kv/internal/wholemessages", "kv/request",
		"proto/feedpb", "proto/kind"}},
	{"kv/internal/enginemetrics", []string{"engine"}},
	{"kv/internal/readiness", []string{"probe", "raftstore"}},
	{"kv/internal/arrival", nil},
	{"kv/internal/txnwire", []string{"internal/waitpb", "kv/internal/lockwait", "kv/mvcc", "kv/request", "kv/txn", "kv/txn/percolator"}},
	{"kv/internal/slowlog", []string{"internal/inspectpb", "internal/phase", "security"}},
	{"kv/internal/inspect", []string{"internal/inspectpb", "kv/internal/slowlog"}},
	{"kv/server", []string{"proto/feedpb", "internal/keyspace", "kv/internal/gate", "kv/internal/newerfields", "internal/waitpb", "internal/closedpb", "internal/closedtime", "kv/internal/closedrpc", "internal/figurespb", "kv/internal/figures", "internal/inspectpb", "internal/phase", "kv/internal/inspect", "kv/internal/slowlog", "kv/internal/arrival", "kv/internal/txnwire", "kv/internal/wholemessages", "kv/internal/intake", "kv/internal/workers", "kv/internal/contexts", "internal/errcode", "probe", "proto/reflection", "kv/txn", "kv/raw", "kv/request", "kv/backend", "raftstore/region", "raftstore/traffic", "raftstore/transport",
		"env", "security", "proto/codec", "proto/decided", "internal/kvfields"}},
	{"kv/client/internal/tasks", []string{"env"}},
	{"kv/client/internal/cache", []string{"env"}},
	{"kv/client/internal/stream", []string{"kv/client/internal/cache"}},
	{"kv/client/internal/readset", nil},
	{"kv/client/internal/recent", []string{"env"}},
	{"kv/client/internal/replicas", []string{"env", "kv/client/internal/cache"}},
	{"kv/client/internal/wire", []string{"kv/client/internal/stream", "internal/kvfields", "proto/decided", "proto/unknown"}},
	{"kv/client/internal/connections", []string{"proto/feedpb", "proto/topologypb", "scheduler/client", "env", "kv/client/internal/cache", "kv/client/internal/stream", "network"}},
	{"kv/client/internal/scope", []string{"env", "internal/keyspace", "internal/kvfields", "kv/client/internal/cache", "kv/client/internal/wire", "kv/mvcc", "kv/request", "proto/kind"}},
	{"kv/client/internal/changes", []string{"proto/feedpb"}},
	{"kv/client/internal/watch", []string{"env", "internal/errcode", "internal/keyspace", "kv/client/internal/cache", "kv/client/internal/changes", "kv/client/internal/scope",
		"kv/client/internal/tasks", "kv/client/internal/wire", "kv/request", "proto/feedpb"}},
	{"kv/client", []string{"proto/feedpb", "internal/keyspace", "proto/kind", "kv/client/internal/...", "proto/topologypb", "internal/errcode", "kv/mvcc", "kv/request", "scheduler/client", "env", "security", "proto/codec", "internal/kvfields"}},
	{"kv/internal/keptsettings", []string{"kv/internal/textsum", "internal/settingscopy"}},
	{"kv/internal/transfers", []string{"internal/settingscopy", "internal/transferwire", "snap"}},
	{"kv/internal/level", []string{"env", "internal/feature", "proto/kind"}},
	{"kv/internal/datakind", []string{"internal/phase", "engine", "kv/backend", "kv/mvcc", "kv/request", "proto/kind", "raftstore/region"}},
	{"kv/internal/firstregion", []string{"internal/stagedstore", "raftstore/region", "scheduler/client"}},
	{"kv/internal/destroyrange", []string{"kv/internal/contexts", "env", "kv/mvcc", "kv/request", "network", "scheduler/client"}},
	{"kv/internal/resolvelock", []string{"env", "kv/client", "scheduler/client"}},
	{"kv/node", []string{"internal/feed", "internal/caller", "internal/closedtime", "internal/browser", "internal/vitals", "internal/inspectpb", "internal/transferwire", "internal/stagedstore", "proto/topologypb", "internal/errcode", "internal/feature", "internal/settingscopy", "datadir", "probe", "kv/...", "raftstore/...", "engine/...", "snap", "env", "quantity", "complaint", "security", "network", "logging", "proto/kind", "proto/oldcopy", "proto/storefacts", "scheduler/client"}},

	// Where data should live.
	{"scheduler/storage", nil},
	{"scheduler/election", []string{"scheduler/storage", "env"}},
	{"scheduler/id", []string{"scheduler/storage"}},
	{"scheduler/tso", []string{"scheduler/storage", "env"}},
	{"scheduler/cluster", []string{"internal/stagedstore", "internal/errcode", "internal/feature", "scheduler/storage", "env", "proto/kind", "proto/oldcopy", "proto/refusal", "proto/storefacts"}},
	{"scheduler/settings", []string{"internal/errcode", "internal/transferwire", "complaint", "quantity"}},
	{"scheduler/verdict", nil},
	{"scheduler/load", []string{"scheduler/cluster", "proto/storefacts"}},
	{"scheduler/placement", []string{"internal/errcode", "scheduler/cluster", "scheduler/settings", "scheduler/verdict"}},
	{"scheduler/operator", []string{"internal/errcode", "scheduler/cluster", "scheduler/settings", "proto/refusal"}},
	{"scheduler/operator/operatortest", []string{"scheduler/cluster"}},
	{"scheduler/checker", []string{"scheduler/verdict", "scheduler/cluster", "scheduler/placement", "scheduler/operator"}},
	{"scheduler/internal/replica", []string{"scheduler/cluster"}},
	{"scheduler/health", []string{"scheduler/cluster", "scheduler/internal/replica"}},
	{"scheduler/health/healthtest", []string{"scheduler/cluster", "scheduler/health"}},
	{"scheduler/schedulers", []string{"quantity", "scheduler/load", "scheduler/settings", "scheduler/verdict", "scheduler/cluster", "scheduler/placement", "scheduler/operator"}},
	{"scheduler/recovery", []string{"internal/errcode", "proto/oldcopy", "scheduler/cluster"}},
	{"scheduler/internal/plan", []string{"internal/errcode", "internal/stagedstore", "quantity", "scheduler/admin", "scheduler/checker", "scheduler/cluster",
		"scheduler/health", "scheduler/internal/replica",
		"scheduler/internal/transfer", "scheduler/load", "scheduler/operator", "scheduler/placement", "scheduler/schedulers", "scheduler/settings", "scheduler/verdict"}},
	{"scheduler/internal/planner", []string{"env", "scheduler/admin", "scheduler/cluster", "scheduler/internal/plan", "scheduler/internal/transfer",
		"scheduler/operator", "scheduler/placement", "scheduler/settings", "scheduler/storage"}},
	{"scheduler/coordinator", []string{"internal/transferwire", "scheduler/internal/transfer", "scheduler/admin", "scheduler/internal/plan", "scheduler/internal/planner", "internal/errcode", "scheduler/cluster", "scheduler/placement", "scheduler/operator", "scheduler/checker", "scheduler/schedulers",
		"scheduler/recovery", "scheduler/load", "scheduler/settings", "scheduler/storage", "scheduler/verdict", "env"}},
	{"scheduler/gc/safepoint", []string{"internal/errcode"}},
	{"scheduler/gc", []string{"scheduler/gc/safepoint", "scheduler/storage", "env"}},
	{"scheduler/locks", []string{"proto/kind", "scheduler/cluster", "kv/client", "env", "security"}},
	{"scheduler/admin", []string{"internal/errcode"}},
	{"scheduler/admin/accessadmin", []string{"scheduler/admin"}},
	{"scheduler/admin/keyspaceadmin", []string{"scheduler/admin"}},
	{"scheduler/api", []string{"internal/keyspace", "proto/kind", "internal/errcode", "probe", "proto/topologypb", "quantity", "scheduler/..."}},
	{"scheduler/internal/storecall", []string{"env", "network", "scheduler/cluster"}},
	{"scheduler/internal/storeprobe", []string{"env", "network", "scheduler/cluster"}},
	{"scheduler/internal/audit", []string{"internal/errcode", "scheduler/admin", "scheduler/internal/events", "scheduler/storage", "security"}},
	{"scheduler/internal/events", []string{"env", "internal/errcode", "scheduler/admin", "scheduler/cluster", "scheduler/recovery", "scheduler/settings", "scheduler/storage"}},
	{"scheduler/internal/finding", []string{"internal/vitals", "quantity", "scheduler/admin", "scheduler/cluster", "scheduler/gc/safepoint", "scheduler/health", "scheduler/load", "scheduler/placement"}},
	{"scheduler/internal/inspector", []string{"env", "internal/keyspace", "scheduler/internal/catalog", "internal/vitals", "proto/kind", "scheduler/admin", "scheduler/cluster", "scheduler/coordinator", "scheduler/gc/...", "scheduler/health",
		"scheduler/internal/finding", "scheduler/internal/member", "scheduler/internal/plan", "scheduler/internal/transfer", "scheduler/settings"}},
	{"scheduler/internal/storequery", []string{"env", "internal/closedpb", "internal/inspectpb", "kv/mvcc", "scheduler/admin", "scheduler/cluster", "scheduler/gc/safepoint",
		"scheduler/internal/storecall"}},
	{"scheduler/internal/figures", []string{"env", "internal/figurespb", "scheduler/admin", "scheduler/cluster", "scheduler/health",
		"scheduler/internal/heat", "scheduler/internal/storecall", "scheduler/settings"}},
	{"scheduler/internal/heat", []string{"scheduler/admin", "scheduler/cluster"}},
	{"scheduler/internal/keyspaceapi", []string{"internal/errcode", "internal/keyspace", "proto/kind", "scheduler/admin/keyspaceadmin", "scheduler/cluster",
		"scheduler/internal/catalog", "scheduler/load"}},
	{"scheduler/internal/gate", nil},
	{"scheduler/internal/keybrowser", []string{"internal/errcode", "internal/keyspace", "kv/client", "kv/mvcc", "kv/request", "proto/kind", "scheduler/admin", "scheduler/client", "security"}},
	{"scheduler/internal/console", []string{"internal/demohook", "internal/errcode", "scheduler/admin", "security"}},
	{"scheduler/internal/newer", nil},
	{"scheduler/internal/gcservice", []string{"internal/caller", "internal/keyspace", "proto/gcpb", "scheduler/cluster", "scheduler/gc/...", "scheduler/internal/newer"}},
	{"scheduler/internal/access", []string{"env", "internal/backupreport", "internal/caller", "internal/catalogwire", "internal/errcode", "internal/keyspace", "scheduler/admin/...", "scheduler/cluster",
		"scheduler/internal/catalog", "scheduler/internal/events", "security"}},
	{"scheduler/internal/portmux", []string{"security"}},
	{"scheduler/internal/transfer", []string{"internal/transferwire", "scheduler/admin", "scheduler/cluster", "scheduler/operator", "scheduler/settings"}},
	{"scheduler/internal/display", []string{"scheduler/admin", "scheduler/cluster", "scheduler/operator"}},
	{"scheduler/internal/explain", []string{"quantity", "scheduler/admin", "scheduler/checker", "scheduler/cluster", "scheduler/coordinator", "scheduler/health",
		"scheduler/internal/display", "scheduler/load", "scheduler/operator", "scheduler/settings", "scheduler/verdict"}},
	{"scheduler/internal/topology", []string{"env", "internal/errcode", "proto/topologypb", "scheduler/admin", "scheduler/cluster",
		"scheduler/internal/display", "scheduler/operator", "scheduler/settings", "scheduler/storage"}},
	{"scheduler/internal/catalog/lifecycle", []string{"internal/errcode", "internal/keyspace", "kv/mvcc", "proto/kind", "scheduler/cluster"}},
	{"scheduler/internal/catalog/storedata", []string{"env", "internal/keyspace", "internal/kvfields", "kv/client", "kv/mvcc", "proto/kind", "scheduler/cluster", "scheduler/gc", "scheduler/internal/storecall", "scheduler/locks", "scheduler/internal/catalog/lifecycle"}},
	{"scheduler/internal/catalog", []string{"env", "internal/errcode", "internal/feature", "internal/keyspace", "proto/kind", "scheduler/cluster", "scheduler/load", "scheduler/storage", "scheduler/internal/catalog/lifecycle"}},
	{"scheduler/internal/takeover", []string{"env", "internal/settingscopy", "scheduler/cluster", "scheduler/coordinator", "scheduler/gc/...", "scheduler/settings", "scheduler/storage"}},
	{"scheduler/internal/lastbackup", []string{"internal/backupreport", "scheduler/health", "scheduler/storage"}},
	{"scheduler/internal/member", []string{"internal/browser", "internal/feature", "scheduler/admin", "scheduler/api", "scheduler/election", "scheduler/storage",
		"complaint", "datadir", "env", "network", "probe", "security"}},
	{"scheduler/server", []string{"internal/caller", "internal/catalogwire", "internal/keyspace", "internal/vitals", "internal/backupreport", "internal/browser", "internal/demohook", "internal/errcode", "internal/feature", "internal/settingscopy", "internal/transferwire", "probe", "proto/reflection", "proto/gcpb", "proto/kind", "proto/topologypb", "proto/unknown", "scheduler/...", "env", "quantity", "complaint", "security", "network", "logging", "proto/codec"}},
	{"scheduler/client", []string{"internal/catalogwire", "internal/keyspace", "internal/backupreport", "internal/errcode", "internal/settingscopy", "env", "security", "network", "proto/codec", "proto/gcpb", "proto/kind", "proto/topologypb"}},

	// Where backups are kept.
	{"backup/internal/bucket", []string{"internal/errcode"}},
	// Copying data.
	{"backup", []string{"backup/internal/bucket", "internal/bulk", "internal/errcode", "internal/journal", "internal/keyspace", "kv/client", "kv/mvcc", "kv/request",
		"network", "proto/kind", "scheduler/admin/...", "scheduler/client", "security"}},
	{"internal/journal", []string{"internal/errcode"}},
	{"internal/bulk", []string{"env", "kv/client", "kv/mvcc", "scheduler/client"}},

	// Where everything meets.
	{"embedded", []string{"network", "scheduler/admin", "scheduler/admin/keyspaceadmin", "internal/errcode", "raftstore/peer", "kv/client", "kv/node", "proto/kind", "quantity", "scheduler/client", "scheduler/server"}},
	{"testcluster", []string{"embedded", "env", "kv/client", "kv/mvcc", "kv/node", "proto/kind", "quantity", "raftstore", "raftstore/region", "scheduler/client", "scheduler/server"}},
	{"examples/...", []string{"embedded", "kv/client"}},
	{"cmd/...", []string{"..."}},
	{"tests/...", []string{"..."}},

	// The commands. They share package command, and only cmd/flotilla/cli joins them.
	{"cmd/flotilla/internal/command", []string{"cmd/flotilla/config", "internal/errcode", "kv/client",
		"kv/mvcc", "network", "proto/kind", "quantity", "scheduler/admin", "scheduler/client", "security"}},
	{"cmd/flotilla/internal/serve", []string{"cmd/flotilla/config", "cmd/flotilla/internal/command", "cmd/flotilla/internal/shop", "cmd/flotilla/unifiedlog",
		"complaint", "embedded", "internal/demohook", "internal/errcode", "kv/backend/local", "kv/client", "kv/mvcc", "kv/node", "kv/raw", "logging", "quantity",
		"raftstore/peer", "raftstore/region", "scheduler/admin", "scheduler/client", "scheduler/server"}},
	{"cmd/flotilla/internal/data", []string{"internal/keyspace", "cmd/flotilla/config", "cmd/flotilla/internal/command", "kv/client", "kv/request",
		"cmd/flotilla/internal/etcdsource", "cmd/flotilla/internal/tabular", "internal/bulk", "internal/errcode", "internal/journal",
		"proto/kind", "quantity", "scheduler/admin", "scheduler/client"}},
	{"cmd/flotilla/internal/tabular", []string{"cmd/flotilla/internal/command", "internal/bulk", "internal/errcode", "kv/request", "quantity"}},
	{"cmd/flotilla/internal/etcdsource", []string{"cmd/flotilla/internal/command", "env", "internal/bulk", "internal/errcode", "network"}},
	{"cmd/flotilla/internal/statustext", []string{"quantity", "scheduler/admin", "scheduler/health"}},
	{"cmd/flotilla/internal/admin", []string{"cmd/flotilla/internal/command", "cmd/flotilla/internal/statustext", "kv/client", "proto/kind", "proto/storefacts",
		"quantity", "scheduler/admin", "scheduler/client", "scheduler/cluster", "scheduler/gc/safepoint", "scheduler/health",
		"scheduler/settings"}},
	{"cmd/flotilla/internal/keyspaces", []string{"cmd/flotilla/internal/command", "internal/keyspace", "proto/kind", "quantity", "scheduler/admin/..."}},
	{"cmd/flotilla/internal/plans", []string{"cmd/flotilla/internal/command", "quantity", "scheduler/admin", "scheduler/client"}},
	{"cmd/flotilla/internal/backups", []string{"backup", "cmd/flotilla/config", "cmd/flotilla/internal/command", "internal/journal", "proto/kind", "quantity"}},
	{"cmd/flotilla/internal/offline", []string{"cmd/flotilla/internal/command", "kv/node", "proto/kind", "raftstore/fsck",
		"security", "security/authority"}},
	{"cmd/flotilla/internal/inspect", []string{"cmd/flotilla/internal/command", "scheduler/admin"}},
	{"cmd/flotilla/internal/transfers", []string{"cmd/flotilla/internal/command", "quantity", "scheduler/admin"}},
	{"cmd/flotilla/internal/webconsole", []string{"cmd/flotilla/internal/command", "internal/errcode", "scheduler/admin", "scheduler/client", "security"}},
	{"cmd/flotilla/internal/access", []string{"cmd/flotilla/internal/command", "scheduler/admin/...", "security"}},
	{"cmd/flotilla/internal/shop", []string{"kv/client"}},
	{"cmd/flotilla/internal/bench", []string{"cmd/flotilla/internal/command", "kv/client"}},
}

// A fence keeps an outside package inside a few of ours.
type fence struct {
	outside string   // import path; "/..." includes what lies below
	except  []string // parts of it that anybody may use
	inside  []string // our packages that may import it
}

var fences = []fence{
	{"github.com/dgraph-io/badger/...", nil, []string{"engine/badgerdb"}},
	{"github.com/cockroachdb/pebble/...", []string{"github.com/cockroachdb/pebble/v2/vfs/..."}, []string{"engine/pebbledb"}},
	{"go.etcd.io/etcd/...", []string{"go.etcd.io/etcd/api/..."}, []string{"scheduler/storage", "scheduler/internal/member", "tests/..."}},
	{"go.etcd.io/etcd/api/...", nil, []string{"scheduler/storage", "scheduler/internal/member", "scheduler/server", "cmd/flotilla/internal/etcdsource"}}, // messages only
	{"go.etcd.io/raft/...", nil, nil},
	{"google.golang.org/grpc/...", nil, []string{"proto/reflection", "proto/codec", "security", "internal/caller", "network", "raftstore/transport", "kv/server", "kv/internal/wholemessages", "kv/internal/arrival", "kv/internal/inspect", "kv/internal/slowlog", "kv/client", "kv/client/internal/connections", "kv/client/internal/watch", "kv/client/internal/wire", "kv/node",
		"kv/internal/closedrpc", "kv/internal/feedrpc", "kv/internal/figures", "kv/internal/level", "kv/internal/detector", "kv/internal/destroyrange", "kv/internal/resolvelock", "scheduler/internal/audit", "scheduler/internal/keybrowser", "scheduler/internal/storecall", "scheduler/internal/storeprobe",
		"scheduler/internal/access", "scheduler/internal/gcservice", "scheduler/internal/newer",
		"scheduler/server", "scheduler/client", "scheduler/locks", "backup", "cmd/...", "tests/..."}},
	{"github.com/minio/minio-go/...", nil, []string{"backup/internal/bucket"}},
	{"gopkg.in/ini.v1", nil, []string{"backup/internal/bucket"}},
	{"github.com/johannesboyne/gofakes3/...", nil, []string{"internal/s3test"}},
	{"github.com/tikv/...", nil, nil}, // real clients live in tests/compat, in modules of their own
	{"github.com/spf13/cobra/...", nil, []string{"cmd/..."}},
	{"github.com/spf13/pflag/...", nil, []string{"cmd/..."}},
	{"github.com/pelletier/go-toml/...", nil, []string{"cmd/...", "kv/node", "scheduler/server"}},
	{"go.uber.org/zap/...", nil, []string{"scheduler/internal/member", "tests/..."}}, // etcd's logger, bridged to slog
	{"log", nil, nil},
	{"C", nil, nil},
}

// fileAccess lists who may open, create, rename or remove files through package
// os. Everybody else is given a vfs.FS, a reader, or bytes.
var fileAccess = []string{
	"cmd/...", "tests/...", "embedded", "datadir", "internal/journal", "kv/node", "scheduler/internal/member", "scheduler/storage", "security", "security/authority", "security/securitytest", "network", "logging", "engine/badgerdb", "engine/pebbledb",
	"engine/enginetest", // a suite: it makes the directories its engines live in
	"backup/internal/bucket",
}

// dialers lists who may open connections to others. Everybody else does so through package
// network, which passes the environment's proxy by.
var dialers = []string{
	"network", "testcluster", "tests/...",
	"backup/internal/bucket", // S3 is outside the cluster, and may lie behind the proxy
}

// deterministic lists the packages that must do the same for the same input,
// byte for byte: one seed replays them.
var deterministic = []string{
	"raft/...", "raftstore/peer", "raftstore/apply", "raftstore/admission", "raftstore/internal/backlog", "raftstore/internal/contacts", "raftstore/internal/lease", "raftstore/internal/flushed", "raftstore/internal/readqueue", "internal/raftframe", "internal/keyspace", "internal/waitgraph", "tests/sim", "tests/sim/groups", "tests/isolation",
	"scheduler/placement", "scheduler/operator", "scheduler/checker", "scheduler/schedulers", "scheduler/recovery", "scheduler/health",
	"scheduler/gc/safepoint", "scheduler/load", "scheduler/verdict", "scheduler/internal/plan", "scheduler/internal/finding", "scheduler/internal/replica",
	"scheduler/internal/catalog/lifecycle", "raftstore/internal/members", "kv/client/internal/changes",
}

// Deterministic reports whether a package, by its import path, is one of them.
func Deterministic(importPath string) bool {
	name, ok := ours(importPath)
	return ok && matchesAny(deterministic, name)
}
