package layout

// A prohibition says that no package of one set imports a package of another. It does not apply to
// test files. An import that no prohibition covers is permitted, so a new package needs no entry.
type prohibition struct {
	from, to set
	reason   string
}

const (
	// foundation is what every layer may use.
	foundation set = "env logging network quantity proto/... security/..."

	// clients know the protocol, and nothing of the servers. The keys of regions are encoded by
	// kv/mvcc, and kv/request has the limits of requests, so both belong to the protocol.
	clients    set = "kv/client/... scheduler/client scheduler/admin/..."
	notClients set = "-kv/client/... -scheduler/client -scheduler/admin/... -kv/mvcc -kv/request -kv/bulk -kv/overlay -kv/otherhalf"

	// aboveClients work on keys through a client, for the commands, the gateway and backups.
	aboveClients set = "kv/bulk kv/overlay kv/otherhalf etcd/..."

	storage set = "raft/... engine/... snap raftstore/..."
	servers set = storage + " kv/... scheduler/... " + notClients

	// decisions are the scheduler's packages that calculate what should happen.
	decisions set = `scheduler/placement scheduler/operator scheduler/checker scheduler/schedulers
		scheduler/recovery scheduler/health scheduler/load scheduler/verdict scheduler/gc/safepoint
		scheduler/internal/plan scheduler/internal/finding scheduler/internal/catalog/lifecycle`
)

// prohibitions keeps the layers of docs/architecture.md apart, from the bottom to the top.
var prohibitions = []prohibition{
	// What the servers share.
	{foundation, storage + " kv/... scheduler/...",
		"the foundation is below all servers and clients"},
	{"internal/...", servers + " -raftstore/region",
		"shared code does not depend on a server"},
	{"internal/...", clients + " " + aboveClients,
		"the clients build on the shared code"},

	// Consensus and storage.
	{"raft/...", "... -raft/...",
		"Raft is a library that can be used by itself"},
	{"engine/...", "raft/... snap raftstore/...",
		"an engine stores keys, and knows no regions"},
	{"snap", "raft/... raftstore/...",
		"a snapshot is only the files of a key range"},
	{"... -engine/... -kv/node -cmd/... -tests/...", "engine/badgerdb/... engine/pebbledb",
		"only the code that opens a store chooses an engine"},
	{storage, "kv/... scheduler/...",
		"replication does not know what a request means, and reaches the scheduler by an interface"},
	{"raftstore/region raftstore/keys", storage,
		"all layers of a store use these definitions"},
	{"raftstore/logstore", "engine/... snap raftstore/...",
		"the Raft log is independent of the data"},
	{"raftstore/peer raftstore/apply raftstore/admission", "env raftstore/loop raftstore/transport",
		"state machines return effects, which loops carry out"},
	{"raftstore/...", "raftstore raftstore/transport",
		"raftstore assembles its parts, and is given a transport"},

	// Requests.
	{"... -raft/... -raftstore/... -tests/...", "raft/...",
		"only raftstore drives Raft"},
	{"kv/... -kv/backend/replicated -kv/node -kv/server", "raftstore/... -raftstore/region",
		"requests reach replicas through kv/backend"},
	{"kv/server", "raftstore/... -raftstore/region -raftstore/traffic -raftstore/transport",
		"the gRPC server only passes on Raft messages, and counts the traffic"},
	{"kv/mvcc kv/txn/percolator", "env kv/backend/... kv/latch",
		"the rules of transactions neither wait nor write"},
	{"kv/... -kv/node", "kv/server kv/node",
		"kv/node assembles a store"},
	{"kv/... -kv/bulk", "scheduler/... -scheduler/client",
		"stores call the scheduler over the network"},

	// The scheduler.
	{"scheduler/...", storage + " kv/... " + notClients,
		"the scheduler calls stores over the network"},
	{decisions, "env scheduler/storage scheduler/election scheduler/coordinator kv/client",
		"decisions are calculated from a state, and the coordinator acts on them"},
	{"scheduler/... -scheduler/server -scheduler/internal/member", "scheduler/server scheduler/api",
		"scheduler/server assembles a scheduler"},

	// Clients, and the programs that join everything.
	{clients + " backup/... " + aboveClients, servers,
		"a client does not link a server"},
	{clients + " " + servers + " -kv/node -kv/internal/sequencing", aboveClients,
		"servers and clients do not depend on what is built on a client, except that a store runs etcd's sequencers"},
	{"gateway/...", servers + " -kv/raw",
		"the gateway is a client of the cluster"},
	{"... -gateway/... -backup/... -cmd/... -tests/...", "gateway/... backup/...",
		"the cluster does not depend on its clients"},
	{"cmd/flotilla/internal/...", "cmd/flotilla/internal/admin cmd/flotilla/internal/data cmd/flotilla/internal/serve",
		"groups of commands share package command, and only cmd/flotilla/cli joins them"},
	{"... -testcluster -cmd/... -examples/... -tests/...", "embedded testcluster cmd/...",
		"only programs and tests run whole clusters"},
	{"... -internal/testkit/... -tests/...", "internal/testkit/... tests/...",
		"the product does not contain its tests"},
}
