package mutants

// collection are the bugs of a store's garbage collection and of range deletion. They are part of
// Transactions.
var collection = []Mutant{
	{"T3-collects-without-floor", "collection deletes rollback marks and leaves the floor", "kv/mvcc/garbage.go",
		"\tw.Floor = g.safe\n", ""},
	{"T7-deletion-first", "collection removes a deletion before the versions under it", "kv/mvcc/garbage.go",
		"\tif p.last == 0 {\n\t\tg.step()\n", "\tif visible.Kind == Delete {\n\t\tg.delete(w, engine.Write, p.Key, visible.Commit)\n\t}\n\tif p.last == 0 {\n\t\tg.step()\n"},
	{"T21-mark-by-start", "collection removes the mark of a transaction that only locked the key and committed after the safe point", "kv/mvcc/garbage.go",
		"from := max(start, end.Commit);", "from := start;"},
	{"T21-front-early", "collection removes a front row that leads to a newer mark", "kv/mvcc/garbage.go",
		"newest := max(front.RolledBack, front.Locked);", "newest := min(front.RolledBack, front.Locked);"},
	{"T22-collects-kept-value", "collection removes the long value of the version that it keeps", "kv/mvcc/garbage.go",
		"g.delete(w, engine.Default, p.Key, v.Start)", "g.delete(w, engine.Default, p.Key, visible.Start)"},
	{"T22-range-takes-value", "the deletion of a range removes the long value of a new lock", "kv/mvcc/orphans.go",
		"if !end.Known() && (!locked || lock.Start != start) {", "if !end.Known() && (!locked || lock.Start != 0) {"},
	{"T29-walks-again", "each batch of a collection steps over the rows that earlier ones have deleted", "kv/mvcc/garbage.go",
		"\tif p.last == 0 {\n\t\tg.step()\n", "\tif true {\n\t\tg.step()\n"},
	{"garbage-forgotten", "a collection reports no later garbage for a key with a newer version", "kv/mvcc/garbage.go",
		"\t\t\tif v.Kind == Put {\n\t\t\t\tg.later(newer)\n\t\t\t}\n", ""},
}
