package mutants

// ClientKeyspaces are bugs of the client in a keyspace, and of the jobs that must see all keyspaces.
var ClientKeyspaces = []Mutant{
	{"collection-skips-keyspaces", "the safe point passes the locks in V2 keyspaces and in disabled ones", "scheduler/locks/locks.go",
		"AllKeyspaces: true", "AllKeyspaces: false"},
	{"client-open-end-escapes", "a range without an upper bound continues into the next keyspace", "kv/client/internal/scope/keys.go",
		"end = k.within.End", "end = nil"},
	{"client-prefixes-outside-primary", "a primary key outside the keyspace gets the prefix, so a committed lock is rolled back", "kv/client/resolve_locks.go",
		"if l.PrimaryOutside {", "if false {"},
	{"client-doubts-refusal", "a refused commit counts as an unknown outcome", "kv/client/tx_commit.go",
		"!notAdmitted(err)", "!errors.Is(err, ErrTooOld)"},
	{"empty-keyspace-flag", "a script's unset variable makes a removal cover the whole cluster", "cmd/flotilla/internal/command/cluster.go",
		`errors.New("give the name of a keyspace, or omit the flag")`, "nil"},
	{"import-continues-elsewhere", "an import continues the checkpoint of another keyspace or mode", "cmd/flotilla/internal/data/import_job.go",
		"im.keyspace.ID, cluster.Transactional", "im.keyspace.ID"},
}
