package mutants

// floors are the bugs of a region's floor and of conditional deletes. They are part of Regions.
var floors = []Mutant{
	{"S18-floor-sinks", "a write with a lower floor lowers the region's", "raftstore/apply/round.go",
		"if floor <= a.floor {", "if floor == a.floor {"},
	{"S18-split-state", "the stored state of a new region lacks the floor", "raftstore/apply/split.go",
		"\tapplied.Floor = parent.floor\n", ""},
	{"S18-split-peer", "the peer of a new region starts without the floor", "raftstore/peer/split.go",
		" Floor: c.Floor,", ""},
	{"S18-merge", "a merge keeps the target's floor", "raftstore/apply/merge.go",
		"\tr.raiseFloor(a, source.floor)\n", ""},
	{"S18-snapshot", "a snapshot lacks the floor", "raftstore/apply_worker.go",
		" Floor: a.Floor(),", ""},
	{"S18-install-again", "an install that is repeated after a crash loses the floor", "raftstore/apply/install.go",
		"\tapplied.Floor = s.Floor\n", ""},
	{"S18-restart", "a store that restarts publishes no floor", "raftstore/lifecycle.go",
		"\tm.floor.Store(a.Floor())\n", ""},
	{"S18-published-late", "a floor is published after its batch is written", "raftstore/apply/round.go",
		"\t\tr.OnFloor(a.region.Id, floor)\n", "\t\tthen := r.applied\n\t\tr.applied = func(x Result) { r.applied = then; r.OnFloor(a.region.Id, a.floor); then(x) }\n"},
	{"S18-read-early", "a reader takes the floor before its view", "raftstore/read.go",
		"\tview := s.takeView(o)\n", "\tdefer func(floor uint64) {\n\t\tif snapshot != nil {\n\t\t\tsnapshot.floor = floor\n\t\t}\n\t}(m.floor.Load())\n\tview := s.takeView(o)\n"},
	{"S18-not-hashed", "the consistency check ignores the floor", "raftstore/worker/hash.go",
		"if applied.Floor != 0 {", "if false {"},
	{"S19-staged-put", "a conditional delete misses a put in the same batch", "raftstore/apply/unchanged.go",
		"string(key)}]; ok {", "string(key)}]; ok && ops[i].Delete {"},
	{"S19-silent-damage", "a conditional delete skips a damaged row and requests no check", "raftstore/apply/unchanged.go",
		"if r.OnDamage != nil {", "if false {"},
}
