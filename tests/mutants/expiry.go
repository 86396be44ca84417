package mutants

const (
	expirerFile   = "kv/expiry/expirer.go"
	deletionFile  = "kv/expiry/delete.go"
	contendedFile = "kv/expiry/contended.go"
	indexFile     = "kv/expiry/index.go"
	overdueFile   = "kv/txn/overdue.go"
	lifetimeFile  = "kv/client/tx_deadline.go"
)

// Expiry are bugs of the deadlines of transactional keys.
var Expiry = []Mutant{
	// One clock is wrong.
	{"expiry-only-clock", "the store's clock alone makes a key due", expirerFile,
		"min(e.clock(), base.Physical(start))", "e.clock() + 0*base.Physical(start)"},
	{"expiry-only-timestamp", "the timestamp alone makes a key due", expirerFile,
		"min(e.clock(), base.Physical(start))", "base.Physical(start)"},
	{"expiry-no-lower-bound", "the leader's clock alone sets a deadline", "kv/txn/deadlines.go",
		"max(m.Deadline, now+m.TTL)", "now+m.TTL"},
	{"expiry-only-lower-bound", "the client alone sets a deadline", lifetimeFile,
		"extpb.Mutation(m).AddTimeToLive(ttl)", ""},
	{"expiry-later-bound", "a client's clock that is ahead postpones a deadline", lifetimeFile,
		"now := min(deadlineOf(", "now := max(deadlineOf("},
	{"expiry-retry-by-clock", "a clock that was ahead postpones the next attempt", deletionFile,
		"e.lastNow.Load()", "e.clock()"},

	// A key is renewed.
	{"expiry-no-second-look", "a queued key is deleted although its deadline has moved", deletionFile,
		"deadline != 0 && deadline <= now", "deadline != 0"},
	{"expiry-ended-deadline", "a queued key is deleted although its deadline has ended", deletionFile,
		"deadline != 0 && deadline <= now", "deadline <= now"},
	{"expiry-ignores-locks", "the deletion reads past the lock of a renewal", deletionFile,
		"txn.Read{At: start,", "txn.Read{At: start, ReadCommitted: true,"},
	{"expiry-unchecked", "the deletion does not conflict with a renewal", deletionFile,
		"Protocol: percolator.OnePhase}", "Protocol: percolator.OnePhase, Unchecked: true}"},
	{"expiry-waits-and-deletes", "a deletion that has waited for a renewal goes ahead", contendedFile,
		"e.confirm(user, newest.Deadline, now)", "e.confirm(user, now, now)"},

	// The store forgets a key.
	{"expiry-no-first-scan", "a store that starts does not read its deadlines", indexFile,
		"x.readLater(unread{})", ""},
	{"expiry-misses-snapshot", "the deadlines of a snapshot are not read", indexFile,
		"if cf == engine.Write {", "if false {"},
	{"expiry-drops-failed", "the keys of a failed deletion do not return to the index", deletionFile,
		"e.retry(append(users, e.queues.fail(q)...)...)", "e.queues.fail(q)"},
	{"expiry-follower-forgets", "a follower forgets the keys that are due", expirerFile,
		"e.o.Index.add(s)", ""},
	{"expiry-span-keeps-time", "an earlier deadline within a span is ignored", indexFile,
		"if due < s.due {", "if false {"},
	{"expiry-merge-loses-keys", "a merged span ends too early", "kv/expiry/span.go",
		"s.last = other.last", ""},
	{"expiry-overflow-drops", "a full index forgets a span", indexFile,
		"own.absorb(s)", ""},

	// A key has the lock of another transaction.
	{"expiry-resolves-nothing", "a dead client's lock keeps a key for ever", contendedFile,
		"txnwire.LockInfo(&timeout.Locked), now)", "txnwire.LockInfo(&timeout.Locked), 0*now)"},
	{"expiry-rolls-back-commit", "a pessimistic lock is resolved like a prewritten one",
		"kv/resolvelock/resolve.go", "l.LockType == kvrpcpb.Op_PessimisticLock", "false"},

	// A key is overdue.
	{"overdue-snapshot-returns", "a read that has waited for a deletion returns the key", overdueFile,
		"return r.outdated(user, newest.Start, newest.Commit)", "return nil"},
	{"overdue-scan-returns", "a scan returns an overdue key", "kv/txn/scan.go",
		"w.overdue, err = err, nil", "err = nil"},
	{"overdue-waits-for-itself", "the holder of a lock waits for a deletion that its lock blocks", overdueFile,
		"err != nil || locked {", "err != nil || locked && false {"},
	{"overdue-by-clock", "the store's clock alone makes a read wait", expirerFile,
		"min(clock, e.lastNow.Load()+clock-look)", "clock"},

	// A write loses its deadline.
	{"expiry-commit-drops", "a version lacks the deadline of its lock", "kv/mvcc/writes.go",
		", Deadline: l.Deadline}", "}"},
	{"expiry-increment-drops", "an increment ends the deadline", "kv/client/tx_increment.go",
		"old.lifetime", "lifetime{}"},
}
