package mutants

const (
	lockRules     = "kv/txn/percolator/pessimistic.go"
	prewriteRules = "kv/txn/percolator/prewrite.go"
	statusRules   = "kv/txn/percolator/status.go"
)

// Pessimistic are the mutants of pessimistic locks, and of reads that check their timestamp.
var Pessimistic = []Mutant{
	// The lock.
	{"lock-without-time", "a stored pessimistic lock loses its for_update_ts", "kv/mvcc/lock.go",
		"b = binary.AppendUvarint(b, l.ForUpdate)", "b = binary.AppendUvarint(b, l.Start)"},
	{"lock-not-replicated", "a lock is granted without a write", "kv/txn/command.go",
		"writing.fail(request.Write(ctx, kv.backend, kv.env, ref, change, writing))",
		"kv.env.Go(func() { _ = request.Write(ctx, kv.backend, kv.env, ref, change, writing) })"},

	// Taking and removing locks.
	{"lock-ignores-commit", "a lock is granted over a later commit", lockRules,
		"case conflict != nil && !held && (!p.Force || fails || skips):", "case false:"},
	{"lock-ignores-committed-lock", "a transaction that only locked the key is no conflict", lockRules,
		"newerCommit(front, newest, p.ForUpdate)", "newerCommit(mvcc.Front{}, newest, p.ForUpdate)"},
	{"lock-read-unnoted", "a locking read does not raise max_ts", "kv/txn/pessimistic.go",
		"kv.raiseMaxTS(ctx, ref, max(p.Start, p.ForUpdate))", "kv.raiseMaxTS(ctx, ref, p.Start)"},
	{"lock-after-commit", "a late forced lock follows the commit of its transaction", lockRules,
		"case end.Commit != 0:", "case false:"},
	{"lock-commit-unnoted", "a store forgets that it has committed the transaction of a late lock", "kv/txn/command.go",
		"if d.writes.Writer != 0 {", "if false {"},
	{"lock-earlier-leader", "a late lock overlooks the commit by an earlier leader", "kv/txn/pessimistic.go",
		"settled != 0 && start > settled &&", "settled != 0 &&"},
	{"lock-after-rollback", "a late lock follows the rollback of its transaction", lockRules,
		"case end.RolledBack:", "case false:"},
	{"lock-below-floor", "a transaction whose records may be collected takes a lock", lockRules,
		"case p.Start <= r.Floor:", "case false:"},
	{"lock-keeps-primary", "a lock that is taken again keeps the former primary key", lockRules,
		"own.ForUpdate, own.Primary = p.ForUpdate, p.Primary", "own.ForUpdate = p.ForUpdate"},
	{"lock-values-sorted", "values come in the order of their keys", "kv/txn/pessimistic.go",
		"l.results[i], err = l.request", "l.results[n], err = l.request"},
	{"lock-no-not-founds", "values come without not_founds", "kv/internal/txnwire/pessimistic.go",
		"response.Values, response.NotFounds = append(response.Values, r.Value), append(response.NotFounds, !r.Exists)",
		"response.Values = append(response.Values, r.Value)"},
	{"lock-forced-without-result", "a forced lock fails without a result", "kv/server/lock_commands.go",
		"txnwire.FailForced,", "nil,"},
	{"lock-shared-accepted", "a shared lock is taken as an exclusive one", "kv/internal/txnwire/pessimistic.go",
		"m.GetOp() != kvrpcpb.Op_PessimisticLock", "m.GetOp() < kvrpcpb.Op_PessimisticLock"},
	{"unlock-no-region", "a pessimistic rollback without keys does nothing", "kv/txn/pessimistic.go",
		"if len(users) == 0 {", "if false {"},
	{"unlock-later-lock", "a late pessimistic rollback removes a later lock", lockRules,
		" && lock.ForUpdate <= forUpdate", ""},
	{"unlock-prewrite", "a pessimistic rollback removes the lock of a prewrite", lockRules,
		" && lock.Kind == mvcc.Pessimistic && lock.ForUpdate", " && lock.ForUpdate"},

	// The prewrite.
	{"prewrite-dropped", "a pessimistic lock counts as a finished prewrite", prewriteRules,
		"if locked && lock.Start == p.Start && lock.Kind == mvcc.Pessimistic {", "if false {"},
	{"prewrite-leaves-lock", "a commit in one phase leaves the pessimistic lock", prewriteRules,
		"if f.replaces.ttl != 0 {", "if false {"},
	{"prewrite-below-for-update", "a calculated commit time is not above for_update_ts", prewriteRules,
		"max(p.Start+1, p.ForUpdate+1, p.MinCommit)", "max(p.Start+1, p.MinCommit)"},
	{"prewrite-no-constraint", "a lock that was lost and forced again passes", prewriteRules,
		"case m.LockedAt != 0 && m.LockedAt != lock.ForUpdate:", "case false:"},
	{"prewrite-forgets-push", "a prewrite drops the min_commit_ts that a reader has pushed", prewriteRules,
		"max(p.MinCommit, f.replaces.minCommit, commit)", "max(p.MinCommit, commit)"},
	{"prewrite-forgets-heartbeat", "a prewrite shortens the life of the lock", prewriteRules,
		"max(p.TTL, f.replaces.ttl, 1)", "max(p.TTL, 1)"},
	{"prewrite-lost-primary", "a transaction commits after its primary lock has expired", prewriteRules,
		"(conflict != nil || bytes.Equal(k.User, p.Primary))", "conflict != nil"},
	{"prewrite-trusts-leftover", "a forced lock that the client has given up hides a conflict", prewriteRules,
		"case m.Check != CheckLock:", "case false:"},
	{"prewrite-retry-unchecked", "a repeated prewrite overwrites a later commit of a key without a lock", prewriteRules,
		"m.Check == CheckNothing && !p.Retry", "m.Check == CheckNothing"},

	// Other commands.
	{"commit-pessimistic", "a pessimistic lock is committed", "kv/txn/percolator/commit.go",
		"if lock.Kind == mvcc.Pessimistic {", "if false {"},
	{"secondary-pessimistic", "a pessimistic lock counts as a key of an async commit", "kv/txn/percolator/secondaries.go",
		" && lock.Kind != mvcc.Pessimistic", ""},
	{"status-ends-transaction", "an expired pessimistic lock of a former primary key leaves a rollback", statusRules,
		"case c.Pessimistic && lock.Kind == mvcc.Pessimistic && expired(&lock, c.Now):", "case false:"},
	{"status-ends-secondary", "a former primary key is rolled back in a committed transaction", statusRules,
		"case c.Pessimistic && lock.Kind != mvcc.Pessimistic && !bytes.Equal(lock.Primary, k.User):", "case false:"},
	{"status-keeps-stale-lock", "a lock from before the choice of the primary key hides the status", statusRules,
		"case lock.Kind == mvcc.Pessimistic && !c.Pessimistic &&", "case false &&"},
	{"read-blocked", "a pessimistic lock blocks a read", "kv/txn/read.go",
		"case l.Kind == mvcc.Pessimistic:", "case false:"},
	{"oldest-pessimistic", "a pessimistic lock holds the resolved time back", "kv/txn/memlock/view.go",
		"\t\t\tcase l.pessimistic():\n", "\t\t\tcase l.pessimistic():\n\t\t\t\tstart, found = l.Start, true\n"},
	{"check-misses-version", "a read at RCCheckTS misses later locks and versions", "kv/txn/newest_only.go",
		"\t\treturn percolator.Newest\n", "\t\treturn r.At\n"},
}
