package mutants

// Outcomes are the mutants with which a range deletion or a reader breaks a transaction.
var Outcomes = []Mutant{
	{"deletion-unfenced", "transactions write to a range while its deletion waits", "kv/txn/delete_range.go",
		"\tkv.fences.add(in)\n", ""},
	{"deletion-undrained", "a deletion does not wait for the prewrites in flight", "kv/txn/delete_range.go",
		"AcquireRange(ctx, in.keys.From, in.keys.To)", "AcquireRange(ctx, in.keys.To, in.keys.To)"},
	{"deletion-later-term", "locks are deleted in a later term than that of the fence", "kv/txn/delete_range.go",
		"d.view.Term() != in.term", "false"},
	{"deletion-revives", "a transaction prewrites a key whose rollback was deleted", "kv/txn/deleted_keys.go",
		"!deleted && !behindFence", "!behindFence"},
	{"drop-does-not-wait", "a drop deletes primary keys before their secondaries are committed", "kv/server/range_commands.go",
		"s.o.BeforeDeleteRange)", "nil)"},
	{"reader-rolls-back", "a reader rolls back a key that is not prewritten yet", "kv/server/reader_locks.go",
		"Pessimistic: true, VerifyPrimary: true, RollbackIfNotExist: c.RollbackIfNotExist && c.Pessimistic",
		"VerifyPrimary: true, RollbackIfNotExist: c.RollbackIfNotExist"},
}
