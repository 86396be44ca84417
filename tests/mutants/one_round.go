package mutants

// oneRound are the bugs of a store that calculates commit times and keeps to a region's floor. They
// are part of Transactions.
var oneRound = []Mutant{
	// The largest read time.
	{"T1-new-leader", "a new leader calculates commit times without a new timestamp", "kv/txn/settler.go",
		"\t\ts.regions[r.Id], s.wanted =", "\t\tif !known {\n\t\t\tseen.request = 1\n\t\t}\n\t\ts.regions[r.Id], s.wanted ="},
	{"T1-merged", "a leader calculates commit times for the keys of a merge without a new timestamp", "kv/txn/settler.go",
		" || seen.version != version", ""},
	{"T1-joins-request", "a region is settled by a timestamp that was requested before it changed", "kv/txn/settler.go",
		"request: s.sent + 1}", "request: s.answered + 1}"},
	{"T1-equals-read", "a calculated commit time may equal a read", "kv/txn/flights.go",
		"least, t.maxTS.of(r.StartKey, r.EndKey)+1", "least, t.maxTS.of(r.StartKey, r.EndKey)"},
	{"T2-range-read", "a read of a range does not raise the largest read time", "kv/txn/read.go",
		"kv.noteRead(ctx, ref, at); err != nil {\n\t\treturn nil, err\n\t}\n\treturn kv.viewAfter(ctx, ref, kv.flights.ofRange",
		"kv.times.check(ctx, at); err != nil {\n\t\treturn nil, err\n\t}\n\treturn kv.viewAfter(ctx, ref, kv.flights.ofRange"},
	{"T2-existence", "a check of existence does not raise the largest read time", "kv/txn/prewrite.go",
		"d.view.Region(), max(c.request.Start, c.request.ForUpdate))", "d.view.Region(), 0)"},
	{"T4-past-max-commit", "a store calculates a commit time after the largest that the client allows", "kv/txn/prewrite.go",
		"case most != 0 && commit > most:", "case false:"},

	// Repeated prewrites.
	{"T6-another-time", "a repeated prewrite of an async commit gets another time than its locks have", "kv/txn/prewrite.go",
		"\tcase plan.Done():\n\t\tc.Commit = plan.Least\n", "\tcase plan.Done():\n\t\tc.Commit = plan.Least\n\t\tif c.request.Protocol == percolator.Async {\n\t\t\tc.Commit = max(c.Commit, c.kv.locks.LargestRead()+1)\n\t\t}\n"},
	{"T6-forgets-fallback", "a repeated prewrite forgets that the first one fell back", "kv/txn/percolator/prewrite.go",
		"if !s.async || p.Protocol != Async {", "if p.Protocol != Async {"},
	{"T17-commit-forgotten", "a prewrite that is repeated after its commit is told to go on in two phases", "kv/txn/percolator/prewrite.go",
		"return Plan{Protocol: p.Protocol, Least: s.committed}, nil", "return Plan{}, nil"},

	// Writes in flight.
	{"T13-flight-abandoned", "a write in flight stops holding readers back when its caller leaves", "kv/txn/command.go",
		"ref, change, writing))\n", "ref, change, writing))\n\t\tfor _, c := range writing {\n\t\t\tc.endFlight()\n\t\t}\n"},
	{"T14-newest-async", "a read of the newest version ignores the primary lock of an async commit", "kv/txn/read.go",
		" && !l.Async", ""},
	{"T14-newest-flight", "a read of the newest version does not wait for a write in flight", "kv/txn/flights.go",
		"f != nil && f.commit <= at {", "f != nil && f.commit <= at && at != ^uint64(0) {"},
	{"T15-batch-flight", "a batch waits for the first write in flight only", "kv/txn/flights.go",
		"f != nil && f.commit <= at {", "f != nil && f.commit <= at && found == nil {"},
	{"T15-scan-flight", "a scan waits for the first write in flight only", "kv/txn/flights.go",
		"if f.commit <= at && f.touches", "if found == nil && f.commit <= at && f.touches"},
	{"T24-misses-flights", "a scan of locks does not wait for writes in flight", "kv/txn/resolve.go",
		"kv.viewOfRange(ctx, ref, upTo, start, end)", "kv.View(ctx, ref, upTo, nil)"},

	// Resolvers.
	{"T4-expires-async", "CheckTxnStatus rolls back the expired lock of an async commit", "kv/txn/percolator/status.go",
		"case lock.Async && !c.TwoPhase:", "case lock.Async && !c.TwoPhase && !expired(&lock, c.Now):"},
	{"T33-pushes-async", "CheckTxnStatus pushes the lock of an async commit", "kv/txn/percolator/status.go",
		"return Status{TTL: lock.TTL, Lock: &Locked{Key: k.User, Lock: lock}}, nil", "return c.alive(w, k, lock), nil"},
	{"T3-secondary-unmarked", "CheckSecondaryLocks reports a rollback and leaves no mark", "kv/txn/percolator/secondaries.go",
		"unlessTooOld(Rollback(r, w, *missing, start))", "nil"},
	{"T36-resolves-below-minimum", "any resolver commits a primary lock below its minimum commit timestamp", "kv/txn/percolator/commit.go",
		"return resolve(r, w, k, start, commit, byResolver)", "return resolve(r, w, k, start, commit, byDecided)"},
	{"T36-primary-last", "a resolver of a region commits other locks before the primary lock rejects the time", "kv/txn/resolve.go",
		"if from == nil && len(keys) == resolveKeys &&", "if false &&"},
	{"T37-primary-piece-last", "a large request ends other locks before the primary lock", "kv/txn/pieces.go",
		"if primary >= half {", "if false {"},
	{"T37-late-check", "a repeated prewrite in pieces reports a conflict after its last lock", "kv/txn/prewrite.go",
		"writes && failed != nil", "failed != nil || writes && false"},
	{"T37-half-done-refused", "a large commit reports a region error after it has committed the primary key", "kv/txn/ending.go",
		"if err != nil && begun && primary != noPrimary {", "if false {"},
	{"T21-late-resolver", "a slow resolver of a collected transaction gets an error", "kv/txn/resolve.go",
		"if writes {", "if true {"},
	{"T5-trusts-secondary", "Settle reports a rollback because the commit of a secondary key was collected", "kv/client/tx_settle.go",
		"status.bySecondaries && status.commit == 0", "false"},

	// The floor.
	{"T23-read-below-floor", "a read below the floor is served", "kv/txn/read.go",
		"at < floor {", "at < min(floor, 0) {"},
	{"T23-refuses-at-floor", "a read at the floor is refused", "kv/txn/read.go",
		"at < floor {", "at <= floor {"},
	{"T3-locks-below-floor", "a transaction that began before the floor locks a key", "kv/txn/percolator/prewrite.go",
		"s.committed = end.Commit\n\tcase p.Start <= r.Floor:", "s.committed = end.Commit\n\tcase false:"},
	{"T3-locks-at-floor", "a transaction that began at the floor locks a key", "kv/txn/percolator/prewrite.go",
		"s.committed = end.Commit\n\tcase p.Start <= r.Floor:", "s.committed = end.Commit\n\tcase p.Start < r.Floor:"},

	// Prewrites that skip the engine, and wrong times.
	{"T10-earlier-leader", "a prewrite skips the engine although an earlier leader may have written its key", "kv/txn/prewrite.go",
		"start > d.settled && start-d.settled > settleMargin && ", ""},
	{"T10-recent-commit", "a prewrite skips the engine after a newer commit", "kv/mvcc/writes.go",
		"\tw.Newest = max(w.Newest, commit)\n", ""},
	{"T3-recent-rollback", "a prewrite skips the engine after its own rollback", "kv/txn/recent.go",
		"Load() < start", "Load() <= start"},
	{"T32-lifts-commits", "a commit time follows a read of the future", "kv/txn/prewrite.go",
		"kv.settler.reached(commit-mostLift)", "true"},
	{"T5-region-error", "an unknown outcome of a commit is a region error", "kv/server/commands.go",
		"if c.decides && r.undetermined() {", "if false {"},
}
