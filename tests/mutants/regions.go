package mutants

import "slices"

// regionsElsewhere are the bugs of the list S1 to S16 that stores cannot have.
var regionsElsewhere = []struct{ Name, Why string }{
	{"S15", "nothing is applied before this store's own log has it: R6-apply-early plants that in the core."},
}

// Regions are the bugs of stores full of regions: snapshots, membership, split and
// merge. The list was written before there was anything to plant them in, and
// before any rig ran on one of them; a bug whose place is empty waits for its code.
// S1 to S16 are bugs that real systems had.
var Regions = append([]Mutant{
	// Snapshots.
	{"S1-no-room", "a replica that a merge has left behind stays in the way of a snapshot of its successor", "raftstore/stale_replicas.go",
		"\tif m := s.router.find(source.Id); m != nil {\n\t\ts.destroySource(m)\n\t}\n", ""},
	{"S1-room-early", "a region makes room for a snapshot before it is known to be taken over", "raftstore/stale_replicas.go",
		"if ended == nil || ended.Id != by.Id ||", "if ended != nil && ended.Id != by.Id || ended != nil &&"},
	{"S5-wide-snapshot", "a late snapshot of a wider range is installed over a region that came meanwhile", "raftstore/snapshots.go",
		"if other.Id != m.RegionId || !view.Initialised() {", "if false {"},
	{"S6-rows-stay", "an install leaves the rows of its old, wider range", "raftstore/apply_worker.go",
		"Clear: recovery.Ranges(w.appliers[t.Region].Region()),", "Clear: recovery.Ranges(nil),"},
	{"S7-unwritten", "a snapshot is taken before the batch that its index stands for is written", "raftstore/apply_worker.go",
		"\t// The applied index covers the staged writes, so the view must contain them.\n\tif err := w.round.Write(); err != nil {\n\t\treturn err\n\t}\n", ""},
	{"S8-old-log", "an install keeps the log that was there", "raftstore/peer/snapshot.go",
		"\tout.Group.Begin(p.region.Id, meta.Index, meta.Term)\n", ""},
	{"S8-old-snapshot", "a snapshot older than what is applied is installed", "raft/follower.go",
		"if meta.Index <= n.log.committed {", "if false {"},
	{"S9-configuration", "the peers that a snapshot names are not taken over", "raftstore/peer/snapshot.go",
		"p.gc.onCompacted(c.Index)\n\tp.replaceRegion(c.Region, out)", "p.gc.onCompacted(c.Index)"},
	{"S16-second-snapshot", "another snapshot is taken in while one is being installed", "raftstore/snapshots.go",
		"if region.Overlap(other.snapshot.Region, s.Region) {", "if other.snapshot.Region.Id != s.Region.Id && region.Overlap(other.snapshot.Region, s.Region) {"},
	{"install-no-mark", "an install begins without a mark in the log", "raftstore/peer/snapshot.go",
		"out.Group.SetState(p.region.Id, IntentMark, intent)", "_ = intent"},
	{"install-mark-early", "the mark of an install goes before the engine has the install durable", "raftstore/peer/snapshot.go",
		"if i.sequence > durable {", "if false {"},

	// Membership, creation and destruction.
	{"S2-twin", "a split makes a peer that a message has made already", "raftstore/lifecycle.go",
		"newcomer := s.replaceNewcomer(r.Id)", "newcomer := false"},
	{"S2-twin-lives", "the twin that a split replaces is still fed", "raftstore/newcomer.go",
		"s.newcomers--\n\ts.remove(m)", "s.newcomers--"},
	{"S3-early-votes", "a request for a vote is lost when its region is not there yet", "raftstore/receive.go",
		"kept := s.early.keep(m)", "kept := false"},
	{"S6-tombstone", "a split brings a peer back that was removed", "raftstore/apply/split.go",
		"if ended {", "if false {"},
	{"S12-unknown", "a peer that never had data stays when its region is gone", "raftstore/peer/newcomer.go",
		"return !p.promises() && p.silence >= p.config.NewcomerTicks", "return false"},
	{"S16-destroys-itself", "a removed peer is gone as soon as it has applied that", "raftstore/peer/membership.go",
		"\tif p.leads() {\n\t\tp.notices", "\tp.onTombstone(Tombstone{Epoch: region.EpochOf(c.Region)}, out)\n\tif p.leads() {\n\t\tp.notices"},
	{"S16-removes-leader", "a leader removes itself", "raft/membership.go",
		"if !next.Voters.Contains(n.id) {", "if false {"},
	{"S16-twice", "a configuration change made for an older configuration is applied again", "raftstore/apply/admin.go",
		"return true, false", "return false, false"},
	{"destroy-log-first", "the log of a destroyed peer goes before its tombstone is durable", "raftstore/retired_logs.go",
		"if b.sequence[id] <= durable {", "if true {"},
	{"destroy-rows", "a destroyed peer leaves its rows", "raftstore/apply/destroy.go",
		"if left, err = r.clearFamily(cf, of, left); errors.As(err, new(*engine.Corrupt)) {", "if errors.As(err, new(*engine.Corrupt)) {"},
	{"destroy-by-old", "a word of an older configuration destroys a peer", "raftstore/peer/destroy.go",
		"case !m.TakenOver && (m.Epoch.ConfVer < now.ConfVer || m.Epoch.ConfVer == now.ConfVer && member):", "case member && false && now.ConfVer == 0:"},
	{"conf-ver", "a configuration change leaves the epoch as it was", "raftstore/apply/conf_change.go",
		"next.RegionEpoch.ConfVer += uint64(len(changes))\n", ""},
	{"tombstone-revived", "a message of an old configuration brings a removed peer back", "raftstore/apply/destroy.go",
		"return p.Id <= last.GetId()", "return p.Id < last.GetId()"},

	// Split.
	{"S4-hard-state", "the log of a child forgets the vote that its uninitialised twin gave", "raftstore/recovery/states.go",
		"\tg.SetHardState(id, &hard)\n", ""},
	{"S4-stranded", "a new region waits forever for replicas that missed the split", "raftstore/peer/handle.go",
		"\tp.tickStranded(out)\n", ""},
	{"S4-pending-split", "a removed peer goes without the split that it has acknowledged", "raftstore/peer/destroy.go",
		"case !m.TakenOver && !p.fault.halted && p.awaitsSplit(m, out):", "case false:"},
	{"S4-no-log", "a child whose log was lost in a crash is not given one", "raftstore/recovery/inspect.go",
		"in.unlogged, err = d.inspectUnlogged(view, in.logged, in.tombstones)", "in.unlogged, err = nil, nil"},
	{"S11-split-lease", "a lease goes on while a split is being applied", "raftstore/peer/split.go",
		"\tp.lease.hold(index)\n", "_ = index\n"},
	{"split-version", "the left side keeps its version", "raftstore/apply/split.go",
		"if i == derivedAt {", "if i == 0 {\n\t\t\tpart.RegionEpoch.Version = r.RegionEpoch.Version\n\t\t}\n\t\tif i == derivedAt {"},
	{"split-resets", "a split that is applied again after a crash sets back what its child has applied", "raftstore/apply/split.go",
		"return false, nil // it is here already, and further on", "return true, r.begin(child)"},
	{"split-stale", "a split made for an older shape of the region is applied", "raftstore/apply/admin.go",
		"return false, true", "return false, false"},

	// Merge.
	{"S10-min-committed", "a merge carries the source's entries from where all know them committed", "raftstore/peer/merge.go",
		"lowest = min(lowest, m.Match)", "lowest = min(lowest, p.raft.Committed())"},
	{"S10-forgets", "a restarted source does not know that it is merging", "raftstore/lifecycle.go",
		"Merging:   o.Merging,", ""},
	{"S11-source-reads", "a merging source answers reads by its lease", "raftstore/peer/follower_read.go",
		"v.Leader != nil && !v.Installing); err != nil {", "v.Leader != nil && !v.Installing); err != nil && err.Error() != (&region.Merging{Region: ref.Region}).Error() {"},
	{"merge-writes", "a merging source takes writes", "raftstore/peer/view.go",
		"return v.admit(ref, v.Role == raft.Leader) }", "err := v.admit(ref, v.Role == raft.Leader); if _, merging := err.(*region.Merging); merging { return nil }; return err }"},
	{"merge-behind", "a target takes a source in that has not applied all of its log", "raftstore/peer/merge.go",
		"if claim == nil || state.GetCommit() != claim.State.Commit || p.state == merged || p.fault.kept {", "if _ = state; claim == nil || p.state == merged {"},
	{"merge-version", "the version of a merged region is only one more than the target's", "raftstore/apply/merge.go",
		"Version: max(source.RegionEpoch.GetVersion(), target.RegionEpoch.GetVersion()) + 1,", "Version: target.RegionEpoch.GetVersion() + 1,"},
	{"merge-source-state", "the source's tombstone is not in the batch of the merge", "raftstore/apply/merge.go",
		"\tr.batch.Put(engine.Local, keys.RegionStateKey(source.region.Id), end)\n", "_ = end\n"},
	{"rollback-keeps", "a merge that is rolled back leaves the region merging", "raftstore/peer/merge.go",
		"p.merge.state = nil\n\tp.replaceRegion(c.Region, out)", "p.replaceRegion(c.Region, out)"},

	// Requests and reads.
	{"S13-newer", "a request made for a newer shape of the region is served", "raftstore/peer/view.go",
		"case ref.Epoch.Version != region.EpochOf(v.Region).Version:", "case ref.Epoch.Version < region.EpochOf(v.Region).Version:"},
	{"S13-apply", "a write made for an older shape of the region is applied", "raftstore/apply/applier.go",
		"if version == now.Version {", "if version <= now.Version {"},
	{"S14-follower", "a follower answers before it has applied what the leader named", "raftstore/peer/reads.go",
		"if round.index <= applied {", "if true {"},
	{"view-old", "a peer serves the range that it had before a split", "raftstore/peer/split.go",
		"p.takeRegion(c.Derived)", ""},
	{"S21-share-stays", "the parts of a split keep equal shares of its size", "raftstore/peer/size.go",
		"e.guessed, e.hurry = true, true", "e.hurry = true"},
	{"S21-counts-rows", "a scan does not tell that a few rows hold most of the bytes", "raftstore/split.go",
		", m.HeavyKeys\n", ", m.Keys\n"},
	{"S21-scans-always", "deletions of small rows beside large ones cause a scan at every check", "raftstore/peer/size.go",
		"(many || !e.inVain)", "(many || true)"},
	{"S21-asleep", "a sleeping region keeps its size after its values were overwritten", "raftstore/peer/quiesce.go",
		"\tp.surveyAsleep(out)\n", ""},

	// Hibernation.
	{"S20-read-keeps-asleep", "a follower that waits for a read index sleeps on when its leader's store is lost", "raftstore/peer/quiesce.go",
		"if p.raft.Role() == raft.Leader {", "if p.raft.Role() == raft.Leader || !p.raft.Quiesced() {"},

	// Comparing replicas.
	{"check-same", "what a replica holds is always what the others hold", "raftstore/peer/consistency.go",
		"same := bytes.Equal(c.own.Hash, c.verdict)", "same := true"},
	{"check-closed", "a region is checked that is closed for a merge", "raftstore/peer/consistency.go",
		"region.Joint(p.region) || p.merge.closed() {", "region.Joint(p.region) {"},
	{"check-first", "the first replica to report is right, and not a quorum", "raftstore/peer/consistency.go",
		"hash := c.heldBy(voters/2 + 1)", "hash := c.heldBy(1)"},
	{"check-old-shape", "a region is judged that has changed since its rows were hashed", "raftstore/peer/consistency.go",
		"if c.of != p.region || p.merge.closed() {", "if false {"},
	{"check-serves", "a leader whose rows are wrong serves until another one leads", "raftstore/peer/view.go",
		"case !able || v.Quarantined != \"\":", "case !able:"},
	{"check-no-mark", "a replica whose rows are wrong is in service again after a restart", "raftstore/peer/consistency.go",
		"out.Group.SetState(p.region.Id, DamageMark, []byte(p.damaged))", ""},
	{"check-unwritten", "rows are hashed before what is staged is written", "raftstore/apply/consistency.go",
		"\tif err := r.Checkpoint(); err != nil {\n\t\treturn err\n\t}\n", ""},
	{"apply-differs", "one store now and then does not write a row that the others write", "raftstore/apply/round.go",
		"\t\t\tr.batch.Put(op.cf, op.key, op.arg)\n", "\t\t\tif r.Store != 2 || r.Counters.Ops%50 != 0 {\n\t\t\t\tr.batch.Put(op.cf, op.key, op.arg)\n\t\t\t}\n"},

	// The log.
	{"gc-not-durable", "the log is cut up to what is applied and not yet durable", "raftstore/peer/log_gc.go",
		"cut := min(p.gc.replicas, p.gc.durable, p.appliedIndex)", "cut := min(p.gc.replicas, p.appliedIndex)"},
}, slices.Concat(floors, progress)...)
