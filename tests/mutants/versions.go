package mutants

// Versions are the mutants of conditions on commit timestamps and ranges, and of the Go client's
// choice between transactional and raw keys.
var Versions = []Mutant{
	{"version-ignores-puts", "a range counts as unchanged although a key was written again", "gateway/internal/core/conditions.go",
		"e.Commit > since.at", "e.Commit > since.at && false"},
	{"version-ignores-deletions", "a range counts as unchanged although a key was deleted", "gateway/internal/core/conditions.go",
		"earlier == len(present)", "earlier >= len(present)"},
	{"version-ignores-destruction", "a range counts as unchanged although it was deleted with its history", "gateway/internal/core/conditions.go",
		"p.DeletedAt != 0", "p.DeletedAt != 0 && false"},
	{"version-allows-phantoms", "a key is inserted into a range between its check and the commit", "gateway/internal/core/update.go",
		"TxOptions{WriteOnly:", "TxOptions{SnapshotIsolation: true, WriteOnly:"},
	{"version-read-ahead", "a get finds a key of a range that its request has deleted", "gateway/internal/core/operations.go",
		"if isRangeDeletion(op) {", "if false {"},
	{"version-lost-by-lock", "a locked key has no commit timestamp", "kv/client/tx_pessimistic.go",
		"fields.CommitTs()", "0"},
	{"settles-another-commit", "an update takes the outcome of another transaction for its own", "kv/client/tx_settle.go",
		"ok && u.start == tx.start", "ok && u != nil"},
	{"plain-call-opens-etcd", "a get returns the rows of an etcd keyspace", "kv/client/kind.go",
		"k != nil && k.Etcd()", "false"},
	{"plain-call-changes-half", "a put in a keyspace with both kinds no longer writes a raw key", "kv/client/kind.go",
		"k.Kind == kind.Transactional", "k.Kind != kind.Raw"},
	{"plain-write-decides-raw", "the first put makes a new cluster raw", "kv/client/kind.go",
		"err != nil || is == kind.Undecided", "err != nil"},
	{"plain-call-after-failover", "a new leader reports a transactional key as a missing raw key", "kv/node/node.go",
		"n.kind.RawReads(regions)", "regions"},
}
