package mutants

// WatchCommand are the mutants of flotilla kv watch, and of the example cache.
var WatchCommand = []Mutant{
	{"text-hides-deletion", "text reports only the first range deletion", "cmd/flotilla/internal/data/watch_output.go",
		"p.position, p.reported = e.Position, false", "p.position = e.Position"},
	{"since-any-cluster", "--since drops the cluster of a position", "cmd/flotilla/internal/data/watch_times.go",
		"Cluster: t.since.position.Cluster, ", ""},
	{"cache-ignores-reset", "the cache keeps keys that were deleted between two watches", "examples/cache/cache.go",
		"return key >= ", "return false && key >= "},
}
