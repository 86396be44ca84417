package mutants

// Etcd are the mutants of the store behind etcd's API.
var Etcd = []Mutant{
	{"gap-ignored", "a store continues after entries that it has missed", "internal/etcdstore/round.go",
		"e.from != st.position || ", ""},
	{"history-ignored", "a store writes into a keyspace that was emptied", "internal/etcdstore/round.go",
		"case present != st.base.history:", "case present != st.base.history && false:"},
	{"repeats-in-doubt", "a write of unknown outcome is evaluated again", "internal/etcdstore/round.go",
		"err == nil && committed == 0", "err == nil || committed == 0"},
	{"late-write-is-stale", "a failed comparison misses a write that preceded it", "internal/etcdstore/round.go",
		"taken = min(taken, early)", ""},
	{"stale-fetch", "a fetched value outlives a change that the base contains", "internal/etcdstore/evaluation.go",
		" || f.index < st.base.folded.index", ""},
	{"half-a-write", "a failed write leaves its first changes", "internal/etcdstore/batch.go",
		"\t\tb.undo()\n", ""},
	{"drops-newer-change", "a new base removes a change that is not folded", "internal/etcdstore/state.go",
		"last == c {", "last != nil {"},
	{"trims-unfolded", "an entry is deleted before it is folded", "internal/etcdstore/trim.go",
		"next.index = min(next.index, st.base.folded.index)", ""},
	{"skips-events", "a watch continues after trimmed revisions", "internal/etcdstore/past.go",
		"e.from.revision >= next || ", ""},
	{"serves-copy", "a restored keyspace repeats revisions", "internal/etcdstore/history.go",
		"return errCopied", "return nil"},
	{"expires-renewed", "a lease ends although it was just renewed", "internal/etcdstore/expiry.go",
		"e.lease(l.id) == l && ", ""},
	{"one-clock", "a clock that is ahead ends leases", "internal/etcdstore/expiry.go",
		"return min(x.now().UnixMilli(), fresh", "return max(x.now().UnixMilli(), fresh"},
}
