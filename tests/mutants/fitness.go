package mutants

// Fitness are the mutants of weak stores and of broken links between stores.
var Fitness = []Mutant{
	{"fitness-keeps-leaders", "a weak store keeps its leaders", "raftstore/fitness.go",
		"s.fitness.weakTicks%s.config.ElectionTicks == 0", "s.fitness.weakTicks < 0"},
	{"fitness-equal-stores-trade", "stores with the same fault pass their leaders around", "raftstore/fitness.go",
		"weaknessOf(other.Condition) >= own", "weaknessOf(other.Condition) > own"},
	{"fitness-obeys-any-transfer", "PD returns the leaders to a full store", "raftstore/fitness.go",
		"m == nil || command.GetPeer() == nil", "m == nil || command != nil || command.GetPeer() == nil"},
	{"fitness-followers-do-not-ping", "a link between two followers is not checked", "raftstore/liveness/tracker.go",
		"if o := t.others[id]; o.shared {", "if o := t.others[id]; o.shared && min(id, t.options.StoreID) == 1 {"},
	{"fitness-report-waits", "a broken link waits for the next regular heartbeat", "raftstore/reporter.go",
		"weakness != rp.weakness || !reach.Equal(rp.reach)", "weakness != rp.weakness"},
	{"fitness-scheduler-down", "leaders move when the scheduler is down", "internal/fitness/monitor.go",
		"o.Contact || count(o.Others, inContact) == 0", "o.Contact"},
	{"fitness-all-slow", "leaders gather on one store when all disks are slow", "internal/fitness/monitor.go",
		"2*count(o.Others, lateSyncs) < len(o.Others)", "len(o.Others) > 0"},
	{"fitness-both-directions", "the working direction of a link is blamed too", "scheduler/internal/replica/links.go",
		"(oneWay[link] || !oneWay[back])", "true"},
	{"fitness-survives-cut-followers", "two followers that cannot reach each other count as a majority", "scheduler/internal/replica/links.go",
		"if most == 0 {", "if most >= 0 {"},
	{"fitness-balancing-undoes", "balancing returns leaders to the ends of a broken link", "scheduler/placement/fit.go",
		"f.MissedReplicas(r, store) > f.MissedReplicas(r, r.Leader.GetStoreId())", "false"},
}
