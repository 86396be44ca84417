package mutants

// SlowRequests are the mutants of the slow requests.
var SlowRequests = []Mutant{
	{"slow-latch-unseen", "the wait for a latch counts as execution", "kv/latch/latch.go",
		"Enter(phase.Latch)", "Enter(phase.Execute)"},
	{"slow-commit-unseen", "the wait for the engine counts as Raft", "raftstore/output.go",
		"\t\ttraceCommitted(task)\n", ""},
	{"slow-throttle-unseen", "the wait in the throttle counts as execution", "raftstore/internal/throttle/throttle.go",
		"\tc.Held()\n", ""},
	{"slow-group-untraced", "a group of writes leaves its trace behind", "kv/raw/write.go",
		"j.change.Trace = phase.From(ctx)", "_ = phase.From(ctx)"},
	{"slow-shows-keys", "the text of an error is recorded", "kv/server/slow.go",
		"_, kind = translate(err)", "kind = err.Error()"},
	{"slow-cursor-outlives-run", "a restarted store accepts an old cursor", "kv/internal/slowlog/log.go",
		"if c.GetRun() == l.run {", "if c != nil {"},
	{"slow-asks-for-all", "the scheduler asks for requests that it has", "scheduler/internal/storequery/slow.go",
		", After: s.copies[store].cursor}", "}"},
	{"slow-forgets-the-dead", "the requests of a store that does not respond are dropped", "scheduler/internal/storequery/slow.go",
		"c.missing = storecall.Why(result.Err)", "c.missing, c.requests = storecall.Why(result.Err), nil"},
	{"slow-waits-for-the-dead", "every list waits for a hung store", "scheduler/internal/storequery/slow.go",
		"if c.missing == \"\" {", "if true {"},
}
