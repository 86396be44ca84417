package mutants

// SafePoints are the mutants of the scheduler's half of garbage collection.
var SafePoints = []Mutant{
	{"T23-barrier-ignored", "a round publishes its target although a barrier was set meanwhile", "scheduler/gc/safepoint/round.go",
		"\ts.advanceTxn(target)\n", "\ts.Txn = max(s.Txn, target)\n"},
	{"T23-late-barrier", "a barrier is accepted for a time that the safe point has passed", "scheduler/gc/safepoint/hold.go",
		"case h.At < s.Txn:", "case h.At < s.CollectPoint():"},
	{"T23-goes-back", "a client's old safe point moves the published one back", "scheduler/gc/safepoint/state.go",
		"s.Txn = max(s.Txn, reached)", "s.Txn = reached"},
	{"T23-late-write", "an abandoned write that arrives late replaces a newer state", "scheduler/gc/format.go",
		"If: []storage.Cond{{Key: storage.GCPointsPath, Revision: s.revision}}, ", ""},
	{"T23-alive-passed", "the safe point passes a live transaction", "scheduler/gc/safepoint/round.go",
		"if alive != 0 {", "if false {"},
	{"T23-held-forever", "a live transaction holds the safe point without a limit", "scheduler/gc/safepoint/round.go",
		"max(alive, s.Overdue(r)+1)", "alive"},
	{"T23-overdue-stays", "an overdue lock stays if the safe point had passed it before it was written", "scheduler/gc/round.go",
		"if again || upTo > published.LocksEnded {", "if upTo > published.LocksEnded {"},
	{"T21-before-locks", "stores delete up to a client's safe point before the scheduler has ended the locks", "scheduler/gc/safepoint/state.go",
		"return min(p.GC, p.LocksEnded)", "return p.GC"},
	{"T21-spared-counts-as-ended", "stores delete past the locks that a pass has spared", "scheduler/gc/safepoint/round.go",
		"upTo = min(upTo, spared-1)", "_ = spared"},
	{"T21-newer-safe-point", "a pass counts for a safe point that was published while it ran", "scheduler/gc/round.go",
		"s.EndedLocks(upTo, spared)", "s.EndedLocks(max(s.Txn, 1)-1, spared)"},
	{"T21-alive-not-spared", "the pass after a client's safe point rolls live transactions back", "scheduler/gc/round.go",
		"EndLocks(ctx, upTo, published.Overdue(r))", "EndLocks(ctx, upTo, upTo)"},
}
