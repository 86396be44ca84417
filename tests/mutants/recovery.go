package mutants

// Recovery holds the mutants of the recovery from a lost majority.
var Recovery = []Mutant{
	{"S22-no-floor", "a forced leader serves without a floor", "scheduler/recovery/steps.go",
		"\tc.raiseFloors(r)\n", ""},
	{"S22-heir-floor", "a new region has its floor only in memory", "raftstore/apply/heirs.go",
		"applied.Floor, applied.ResetTime = h.Floor, h.ResetTime", "applied.ResetTime = h.ResetTime"},
	{"S22-watch-fails", "a watch fails at the floor of a recovery", "kv/feed/scan.go",
		"if point < floor {", "if point > floor {"},
	{"S22-pessimistic", "a floor rolls back a transaction that has another primary key by now", "kv/txn/percolator/status.go",
		" && !c.Pessimistic:\n\t\t// It can lock", ":\n\t\t// It can lock"},
	{"S23-tail-dropped", "a new region lacks the writes at the end of the old replica's log", "raftstore/peer/dissolve.go",
		"\t\tp.takeTail(apply.InvolvesOtherRegion)\n", ""},
	{"S23-no-flush", "the log of a new region begins before its state is durable", "raftstore/heirs.go",
		"s.options.Engine.Flush(context.Background())", "context.Background().Err()"},
	{"S23-commit-forgotten", "a crash loses the commit of the demotion", "raftstore/peer/ready.go",
		"lost voters once more.\n\t\tp.writeHardState(out)\n", "lost voters once more.\n"},
	{"S23-shorter-log", "a voter is forced although a learner has more", "scheduler/recovery/judge.go",
		"case hasMoreThanVoter(left[0], best):", "case false:"},
	{"S23-never-gives-up", "a recovery waits for ever for a forced leader", "scheduler/recovery/controller.go",
		"c.stalled[r.Meta.Id] = true", "c.stalled[r.Meta.Id] = false"},
}
