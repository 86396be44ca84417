package mutants

// schedulerElsewhere are the bugs of the list P1 to P8 that the scheduler cannot have.
var schedulerElsewhere = []struct{ Name, Why string }{
	{"P3", "a late failure of the previous allocator resets the new one: terms share no state, and nothing resets an oracle."},
}

// Scheduler are the mutants of the scheduler's election, allocators, model and decisions.
var Scheduler = []Mutant{
	// Timestamps, ids and fencing.
	{"P1-own-clock", "a new term begins at its own clock, below the timestamps of the last", "scheduler/tso/oracle.go",
		"first := max(now, bound)", "first := now"},
	{"P1-not-durable", "a timestamp is returned although the window could not be stored", "scheduler/tso/oracle.go",
		"if err := o.window.cover(ctx, ts.Physical); err != nil {", "if err := o.window.cover(ctx, ts.Physical); errors.Is(err, ErrNotLeader) {"},
	{"P2-unguarded", "a deposed leader's write takes effect", "scheduler/storage/kv.go",
		"\ttxn.Guard = g.guard\n", ""},
	{"P2-late-bound", "an abandoned write that arrives late lowers the bound of timestamps or ids", "scheduler/storage/number.go",
		"If:   []Cond{{Key: b.path, Revision: replaced}},", "If: []Cond{{Key: b.path, Revision: replaced}}[:0],"},
	{"P4-block-again", "a new term allocates the last block of ids again", "scheduler/id/allocator.go",
		"a.last.Store(bound.Value())", "a.last.Store(bound.Value() - min(bound.Value(), block-1))"},
	{"P4-first-only", "a range of ids may end after the stored block", "scheduler/id/allocator.go",
		"if last > a.bound.Value() {", "if first > a.bound.Value() {"},
	{"P4-successors-block", "after a lost answer, a deposed leader reads its successor's block and allocates from it", "scheduler/storage/number.go",
		"to = max(to, stored)", "b.value, b.revision = stored, replaced"},
	{"P7-clock-back", "timestamps follow a wall clock that is set back", "scheduler/tso/oracle.go",
		"wall > next.Physical {", "wall != next.Physical {"},
	{"P8-unchecked", "a timestamp is returned although the term ended while it was allocated", "scheduler/tso/oracle.go",
		"if !o.o.Valid() {", "if false {"},

	// The election.
	{"P6-deletes-successor", "a deposed leader deletes its successor's key", "scheduler/election/elector.go",
		"e.revoke(ctx, term.lease)", "_, _ = e.o.KV.Commit(ctx, storage.Txn{Then: []storage.Op{storage.Delete(storage.LeaderPath)}})"},
	{"P6-claims-over", "a slow claim overwrites another member's key", "scheduler/election/elector.go",
		"If:   []storage.Cond{{Key: storage.LeaderPath}},", ""},
	{"P6-late-deposition", "a follower deposes a leader that has written a pulse meanwhile", "scheduler/election/pulse.go",
		", storage.Cond{Key: storage.PulsePath, Revision: pulse.Revision})", ")"},
	{"P7-from-the-answer", "a lease counts from the answer to its renewal", "scheduler/election/elector.go",
		"\t\t\t\tterm.extend(sent)\n", "\t\t\t\tterm.extend(sent.Add(e.o.Env.Now().Sub(sent)))\n"},
	{"P7-no-margin", "a leader uses its whole lease, although clocks drift", "scheduler/election/leadership.go",
		"l.ttl - l.ttl/10", "l.ttl"},

	// The model and the settings.
	{"P5-overlap-stays", "the source of a merge stays in the model", "scheduler/cluster/region_tree.go",
		"\tfor _, o := range overlapped {\n\t\tt.remove(o)\n", "\tfor _, o := range overlapped {\n\t\tif o == old {\n\t\t\tt.remove(o)\n\t\t}\n"},
	{"P5-old-range", "a late report replaces a newer region in its range", "scheduler/cluster/region_tree.go",
		"o.ID() != r.ID() && o.version() >= r.version()", "false"},
	{"P5-old-members", "a late report brings a region's old members back", "scheduler/cluster/region_tree.go",
		" || r.confVer() < old.confVer():", ":"},
	{"P9-late-store", "an abandoned write of a store undoes an acknowledged one", "scheduler/storage/kv.go",
		"If: []Cond{unchanged}, ", ""},
	{"P9-late-settings", "an abandoned write of the settings undoes an acknowledged one", "scheduler/coordinator/settings.go",
		"If: []storage.Cond{{Key: storage.SettingsPath, Revision: revision}}, ", ""},
	{"P10-kept-and-removed", "a store is removed although its removal was canceled meanwhile", "scheduler/cluster/remove.go",
		"kept = !s.Leaving(); !kept", "!kept"},
	{"P10-loaded-regions", "a store is removed because the regions that a new term has loaded do not name it", "scheduler/cluster/remove.go",
		"return sure && ", "_ = sure\n\treturn "},

	// The settings of a lost scheduler.
	{"P14-forgets-replicas", "a recovered scheduler removes replicas before its settings are confirmed", "scheduler/checker/checker.go",
		"e.Replicas = max(e.Replicas, len(e.goal.Voters))", "_ = e"},
	{"P14-last-copy", "a recovered scheduler adopts the last copy instead of the newest", "scheduler/internal/takeover/takeover.go",
		"offered.Revision > o.record.Revision", "offered.Revision > 0"},
	{"P14-passes-barrier", "a recovered scheduler advances the safe point before it knows the barriers", "scheduler/gc/collector.go",
		"c.unconfirmed.Load() && (next.Txn", "false && (next.Txn"},
	{"P14-revision-falls", "the copies of a recovered scheduler are older than those of the lost one", "scheduler/server/term.go",
		"t.takeover.Run(ctx))", "0*t.takeover.Run(ctx))"},

	// Repair and operators.
	{"P11-empty-learner", "a learner is promoted before it has caught up", "scheduler/operator/step.go",
		"return p != nil && !r.Pending(p)", "return p != nil"},
	{"P11-deposed-reports", "a store's leader that has stepped down reports every replica as healthy", "raftstore/peer/heartbeat.go",
		"if p.raft.Status().Role != raft.Leader {", "if p.role.Role != raft.Leader {"},
	{"P11-removes-first", "a failing replica is removed before it is replaced", "scheduler/checker/checker.go",
		"if len(e.goal.Voters) > e.Replicas {", "if len(e.goal.Voters) >= e.Replicas {"},
	{"P11-removes-healthy", "a surplus voter is chosen without regard to health", "scheduler/checker/checker.go",
		"if len(candidates) == 0 {\n\t\tnewest", "if true {\n\t\tnewest"},
	{"P11-silent-stays", "a sound voter is removed although its leader has reported another as silent", "scheduler/operator/controller.go",
		"cmp.Or(o.targetsAnswer(v), o.silentFirst(v, r))", "o.targetsAnswer(v)"},
	{"P11-joint-stays", "a joint configuration that an earlier leader began is never left", "scheduler/checker/checker.go",
		"o = operator.NewLeaveJoint(f.View, r)", "return nil, nil"},
	{"P12-labels-ignored", "a new replica is placed without regard to labels", "scheduler/placement/best.go",
		"apart += distance(s, other)", "apart += 0 * distance(s, other)"},
	{"P12-balance-crowds", "balancing moves a replica into the zone of another", "scheduler/schedulers/state.go",
		"s.Apart(to, others) < s.Apart(from, others)", "len(others) < 0"},

	// Balance.
	{"P13-no-gate", "a new term balances before its regions have reported", "scheduler/coordinator/gate.go",
		"reported == all || ", "reported <= all || "},
	{"P13-leaders-swap", "two stores whose leaders differ by one swap a leader for ever", "scheduler/schedulers/balance_leader.go",
		"gap := max(2, ", "gap := max(1, "},
	{"P13-replicas-swap", "a replica moves for a difference that is smaller than itself", "scheduler/schedulers/balance_region.go",
		"max(2*float64(weight), bytesTolerance*t.mean)", "bytesTolerance*t.mean"},
	{"P13-evicted-leads", "balancing returns leaders to a store from which they are evicted", "scheduler/placement/fit.go",
		"case f.Settings.Evicts(store):", "case false:"},
	{"P13-no-influence", "running operators do not count, so that balancing overshoots", "scheduler/placement/forecast.go",
		"change.Add(r, store == at.Leader, by)", "change.Add(r, store == at.Leader, 0)"},
	{"P13-hot-wanders", "a region moves although it makes its target as hot as its source", "scheduler/schedulers/balance_hot.go",
		"to.score+rate > relief*from.score", "to.score > relief*from.score"},
	{"P13-hot-burst", "one burst of traffic moves a region", "scheduler/schedulers/balance_hot.go",
		"case !busy.Steady:", "case false:"},
}
