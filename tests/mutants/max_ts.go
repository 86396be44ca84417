package mutants

// SimulatedMaxTS are the mutants of the max_ts of keyspaces that the simulation must find by itself.
var SimulatedMaxTS = []Mutant{
	{"maxts-first-keyspace", "a read raises max_ts only in its first keyspace", "kv/txn/keyspace_times.go",
		"raise(&times[i], at)", "raise(&times[min(i, 0)], at)"},
	{"maxts-shared", "all keyspaces share one max_ts", "kv/txn/keyspace_times.go",
		"return len(t.partition().bounds) > 0", "return false"},
	{"maxts-later-keyspaces", "a read raises max_ts in the keyspaces after its region", "kv/txn/keyspace_times.go",
		"times := p.overlapping(from, to)\n\t\tfor", "times := p.overlapping(from, nil)\n\t\tfor"},
	{"maxts-first-of-write", "a commit time follows only the max_ts of the region's first keyspace", "kv/txn/keyspace_times.go",
		"times[i].Load()", "times[min(i, 0)].Load()"},
	{"maxts-forgotten", "a change of the catalog resets max_ts", "kv/txn/keyspace_times.go",
		"Store(old.max(from, to))", "Store(0)"},
}

// MaxTSRules are the mutants of max_ts that are left to other tests.
var MaxTSRules = []Mutant{
	{"maxts-raised-too-late", "a read that races with a change of the catalog is forgotten", "kv/txn/keyspace_times.go",
		"if t.current.Load() == p {", "if true {"},
	{"maxts-other-version", "a read raises max_ts for the bounds of another version of its region", "kv/txn/max_ts.go",
		" || r.RegionEpoch.GetVersion() != version", ""},
	{"maxts-region-changed", "a read of a region that has just changed does not raise max_ts", "kv/txn/max_ts.go",
		"kv.maxTS.raise(view.Region(), at)", "kv.maxTS.raise(view.Region(), 0)"},
	{"maxts-no-catalog", "a store does not tell its transactions of the keyspaces", "kv/node/transactions.go",
		"Catalog: n.catalog.Index, ", ""},
}
