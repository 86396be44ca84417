package mutants

// steady are the bugs of the steady state's short path. They are part of Regions.
var steady = []Mutant{
	{"steady-overtaken", "a task overtakes the delayed entries of its region", "raftstore/internal/backlog/backlog.go",
		"if i, ok := b.place[task.RegionID()]; ok {", "if i, ok := b.place[task.RegionID()]; ok && flush {"},
	{"steady-unflushed", "a tick leaves the delayed entries in the backlog", "raftstore/raft_worker.go",
		"w.backlog.Pass(w.out.Apply, ticked)", "w.backlog.Pass(w.out.Apply, false)"},
	{"steady-read", "a read on a follower waits for the next tick", "raftstore/peer/steady.go",
		" && !p.reads.Any() &&", " &&"},
	{"steady-admin", "a follower goes on delaying entries when an admin entry has come", "raftstore/peer/steady.go",
		" && p.appliedIndex >= p.eventfulIndex &&", " &&"},
	{"steady-own-sync", "a leader does not wake for the sync that commits an entry", "raftstore/peer/steady.go",
		"if !disk {", "if !disk || followers {"},
	{"steady-late-sync", "a peer does not wake for the sync that lets it apply a committed entry", "raftstore/peer/steady.go",
		" || p.raft.Committed() > p.handedIndex {", " {"},
	{"steady-window", "a leader does not wake for the acknowledgement that opens a follower's window", "raft/leader.go",
		"(p.State != tracker.Replicate || p.Next <= last)", "p.State != tracker.Replicate"},
	{"steady-stale-term", "the log remembers the term of an entry that was replaced", "raft/unstable.go",
		"\t\tu.durableTerm, u.recent = 0, nil\n", "\t\tu.recent = nil\n"},
	{"steady-stale-entries", "the log remembers entries that were replaced", "raft/unstable.go",
		"\t\tu.durableTerm, u.recent = 0, nil\n", "\t\tu.durableTerm = 0\n"},
	{"steady-stranger", "a compact message skips the check of its sender", "raftstore/admission/decide.go",
		"region.PeerByID(view.Region, m.From).GetStoreId() == m.FromStore", "view.Initialised()"},
}
