package mutants

// Catalog holds the mutants of the creation, the drop and the recovery of keyspaces.
var Catalog = []Mutant{
	{"merge-crosses", "a merge removes the bound of a keyspace", "scheduler/internal/catalog/keeper.go",
		"case r.index.IsBound(bound):", "case false:"},
	{"merge-before-adoption", "a replacement scheduler merges before it knows the keyspaces", "scheduler/internal/catalog/keeper.go",
		"case r.origin == offered:", "case false:"},
	{"no-new-split", "a region that crosses a bound stays so", "scheduler/internal/catalog/lifecycle/machine.go",
		"r.split(k.Ranges()) // a merge", "// a merge"},
	{"no-fence", "delayed writes and deletions are not stopped", "scheduler/internal/catalog/lifecycle/machine.go",
		"j.Ranges); !done {", "j.Ranges); !done && false {"},
	{"absent-store", "nothing waits for an absent store that has an older catalog", "scheduler/internal/catalog/lifecycle/world.go",
		"case every, ", "case false, "},
	{"first-copy", "a replacement scheduler adopts a copy before it has heard the other stores", "scheduler/internal/catalog/lifecycle/adopt.go",
		"return !s.Removed() && !heard(s.Meta.Id)", "return false"},
	{"late-store-wins", "a store that returns undoes the changes of a replacement scheduler", "scheduler/internal/catalog/lifecycle/adopt.go",
		"if adopted {", "if false {"},
	{"old-disk", "a scheduler on an old disk hands out its catalog", "scheduler/internal/catalog/adopt.go",
		"if k.heard.Load() ||", "if true ||"},
	{"old-job", "a deletion continues after the adoption of a newer catalog", "scheduler/internal/catalog/keeper.go",
		"k.endWork()", ""},
	{"lost-answer", "a write whose answer was lost counts as failed", "scheduler/internal/catalog/keeper.go",
		"if !k.unsure {", "if true {"},
	{"unknown-is-empty", "a full keyspace has room while its size is unknown", "scheduler/internal/catalog/lifecycle/size.go",
		"!s.Known || s.Bytes", "s.Bytes"},
	{"size-stays", "a full keyspace is not measured after a few deletions", "raftstore/peer/size.go",
		"e.fresh.Deletes > e.heavy/freshPart || late && e.fresh.Deletes > 0", "false"},
}
