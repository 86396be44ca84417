package mutants

// Transfers are the mutants of the list, the limits and the cancellation of transfers.
var Transfers = []Mutant{
	{"transfers-waits-add-up", "a small snapshot waits for the sender's limit and then for the receiver's", "snap/send.go",
		"t.step(min(int64(cap(chunk)-chunkHeadBytes), manifest.Bytes-at))", "min(int64(cap(chunk)-chunkHeadBytes), manifest.Bytes-at)"},
	{"transfers-slow-receiver-stalls", "a sender gives up while the receiver's limit holds it", "snap/transfer.go",
		"idle >= stall+moreStall", "idle >= stall"},
	{"transfers-pause-times-out", "an operator times out while its store is paused", "scheduler/internal/transfer/board.go",
		"(advanced || w.Busy)", "advanced"},
	{"transfers-stuck-for-ever", "a copy that stands still keeps its operator alive", "scheduler/internal/transfer/board.go",
		"advanced = w.Bytes > *done", "advanced = w.Bytes >= *done"},
	{"transfers-stale-rate", "a store that has stopped reporting is shown at its last rate", "scheduler/internal/transfer/board.go",
		"staleAfter = 6 * ", "staleAfter = 600 * "},
	{"transfers-concurrency-capped", "schedule.max-snapshot-count still applies after the limit was raised", "scheduler/operator/room.go",
		"case atOnce == nil && r.incoming[store]", "case r.incoming[store]"},
	{"transfers-learner-stays", "a canceled transfer leaves its learner", "scheduler/coordinator/transfer_cancel.go",
		"if len(goal.Learners) < learners {", "if len(goal.Learners) > learners {"},
	{"transfers-restart-forgets", "a store that restarts has no limits until the scheduler answers", "kv/node/node.go",
		"\treports.transfers.Follow(reports.settings.Current())\n", ""},
}
