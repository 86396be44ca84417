package mutants

// progress are the bugs of the rows that stand for apply states. They are part of Regions.
var progress = []Mutant{
	{"progress-overwritten", "progress rows are overwritten without a checkpoint", "raftstore/apply/progress.go",
		"return p.next == progressRows || ", "return "},
	{"progress-term", "a progress row stands for an entry of a new term", "raftstore/apply/round.go",
		" || e.Term != a.term || ", " || "},
	{"progress-floor", "a progress row stands for an entry that raises the floor", "raftstore/apply/round.go",
		"a.floor, a.stateChanged = floor, true", "a.floor = floor"},
	{"progress-hash", "a replica hashes an outdated apply state", "raftstore/apply/consistency.go",
		"r.Checkpoint()", "r.Write()"},
	{"progress-ignored", "a start deletes the progress rows and leaves the states outdated", "raftstore/recovery/states.go",
		"if !r.outdated {", "if true {"},
	{"progress-ungated", "progress rows are written while an older release can open the directory", "raftstore/apply/progress.go",
		"r.MayShare != nil && !r.MayShare()", "false"},
}
