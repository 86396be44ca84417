package layout

// A fence keeps an outside package inside a few of ours.
type fence struct {
	outside string   // import path; "/..." includes what lies below
	except  []string // parts of it that anybody may use
	inside  []string // our packages that may import it
}

var fences = []fence{
	{"github.com/dgraph-io/badger/...", nil, []string{"engine/badgerdb"}},
	{"github.com/cockroachdb/pebble/...", []string{"github.com/cockroachdb/pebble/v2/vfs/..."}, []string{"engine/pebbledb"}},
	{"go.etcd.io/etcd/...", []string{"go.etcd.io/etcd/api/..."}, []string{
		"scheduler/storage", "scheduler/internal/member", "etcd/etcdstore", "gateway/internal/etcdapi", "tests/...",
		"etcd/etcdsnapshot",
	}},
	{"go.etcd.io/etcd/api/...", nil, []string{ // messages only
		"scheduler/storage", "scheduler/internal/member", "scheduler/server", "cmd/flotilla/internal/etcdsource",
		"cmd/flotilla/internal/data", "etcd/etcdsnapshot", "etcd/etcdstore", "gateway/internal/etcdapi", "tests/...",
	}},
	{"go.etcd.io/raft/...", nil, nil},
	{"google.golang.org/grpc/...", nil, []string{
		"proto/...", "internal/...", "security", "security/guard", "network", "raftstore/transport",
		"kv/server", "kv/node", "kv/client/...", "kv/internal/...", "kv/resolvelock",
		"scheduler/server", "scheduler/client", "scheduler/locks", "scheduler/internal/...",
		"kv/bulk", "etcd/...", "gateway/...", "backup/...", "cmd/...", "tests/...",
	}},
	{"github.com/minio/minio-go/...", nil, []string{"backup/internal/bucket"}},
	{"github.com/nyaosorg/...", nil, []string{"cmd/flotilla/internal/lineedit"}},
	{"github.com/yuin/goldmark/...", nil, []string{"internal/manualpage", "cmd/flotilla/internal/manual"}},
	{"gopkg.in/ini.v1", nil, []string{"backup/internal/bucket"}},
	{"github.com/johannesboyne/gofakes3/...", nil, []string{"internal/testkit/s3test"}},
	{"github.com/tikv/...", nil, nil}, // real clients live in tests/compat, in modules of their own
	{"github.com/spf13/cobra/...", nil, []string{"cmd/..."}},
	{"github.com/spf13/pflag/...", nil, []string{"cmd/..."}},
	{"github.com/pelletier/go-toml/...", nil, []string{"cmd/...", "kv/node", "scheduler/server", "internal/clientdir", "internal/textfile"}},
	{"go.uber.org/zap/...", nil, []string{"scheduler/internal/member", "etcd/etcdstore", "tests/..."}}, // etcd's logger, bridged to slog
	{"log", nil, nil},
	{"C", nil, nil},
}

// fileAccess lists who may open, create, rename or remove files through package
// os or atomicfile. Everybody else is given a vfs.FS, a reader, or bytes.
var fileAccess = []string{
	"cmd/...", "tests/...", "embedded", "internal/datadir", "kv/bulk", "kv/node", "scheduler/internal/member", "scheduler/storage", "security", "security/authority", "security/securitytest", "network", "logging", "engine/badgerdb", "engine/pebbledb",
	"engine/enginetest", // a suite: it makes the directories its engines live in
	"backup/internal/bucket", "kv/overlay", "etcd/etcdsnapshot", "internal/atomicfile", "tools/packages",
	"internal/clientdir", "internal/textfile", // a client's configuration
}

// dialers lists who may open connections to others. Everybody else does so through package
// network, which passes the environment's proxy by.
var dialers = []string{
	"network", "testcluster", "tests/...",
	"backup/internal/bucket", // S3 is outside the cluster, and may lie behind the proxy
}

// sentenceReaders lists the files that may search a text for literal words, with the writer of each
// text. No change of this source can reword those texts.
var sentenceReaders = []string{
	"cmd/flotilla/internal/command/kind.go", // the released names of commands
	"cmd/flotilla/internal/ready/prober.go", // net/http
	"engine/badgerdb/logger.go",             // Badger
	"engine/badgerdb/open.go",               // Badger
	"internal/errcode/library.go",           // gRPC
	"kv/client/tx_deadline.go",              // stores of earlier releases
	"scheduler/admin/client.go",             // encoding/json, in schedulers of earlier releases
}

// unknownFieldUsers lists who may touch the unknown fields of kvproto's messages. Everybody else
// uses the accessors of internal/pb/extpb, so that its schema is complete.
var unknownFieldUsers = []string{
	"internal/pb/extpb", "tests/...",
	"etcd/etcdsnapshot",   // in etcd's messages, an unknown field shows damage
	"raftstore/raftframe", // a message with any unknown field has no compact form
}

// deterministic lists the packages that must do the same for the same input,
// byte for byte: one seed replays them.
var deterministic = []string{
	"raft/...", "raftstore/peer", "raftstore/apply", "raftstore/admission", "raftstore/internal/backlog", "raftstore/internal/lease", "raftstore/raftframe", "internal/keyspace", "kv/waitgraph", "tests/sim", "tests/sim/groups", "tests/isolation",
	"scheduler/placement", "scheduler/operator", "scheduler/checker", "scheduler/schedulers", "scheduler/recovery", "scheduler/health",
	"scheduler/gc/safepoint", "scheduler/load", "scheduler/verdict", "scheduler/internal/plan", "scheduler/internal/finding", "scheduler/internal/replica",
	"scheduler/internal/catalog/lifecycle", "scheduler/internal/standby/role", "internal/standby/promotion", "kv/client/internal/changes", "internal/fitness", "internal/hosts/canstop",
}

// Deterministic reports whether a package, by its import path, is one of them.
func Deterministic(importPath string) bool {
	name, ok := ours(importPath)
	return ok && matchesAny(deterministic, name)
}

// virtualTime lists the packages whose rig runs the tests in virtual time, so that a file of tests need
// not import testing/synctest.
var virtualTime = []string{"gateway/internal/roundtrips"}
