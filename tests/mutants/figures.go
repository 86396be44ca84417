package mutants

// Figures are the mutants of the stores' load, its history and the heat map.
var Figures = []Mutant{
	{"figures-group-is-one", "the commands of a group count as one request", "kv/server/stream.go",
		"Served(requests, ", "Served(min(requests, 1), "},
	{"figures-group-fails-once", "the writes of a rejected group count as one error", "kv/server/write_group.go",
		"s.refuseMany(st.ctx, len(g.commands), o.err)", "s.refuse(st.ctx, o.err)"},
	{"figures-across-restart", "a rate compares the counts of two runs of a store", "scheduler/internal/figures/load.go",
		" || a.Run != b.Run", ""},
	{"figures-interpolated", "a rate covers time without data", "scheduler/internal/figures/load.go",
		" || interval > maxInterval", ""},
	{"figures-dip", "the cluster's history leaves out a store that may be serving", "scheduler/internal/figures/ledger.go",
		"complete = false", "complete = true"},
	{"figures-hour-old", "a step that the clock has skipped shows the load of an hour ago", "scheduler/internal/figures/history.go",
		"p.step == first+int64(i)", "p.step != 0"},
	{"figures-always-watched", "the stores are asked every second after the last page has closed", "scheduler/internal/figures/collector.go",
		"> watchedFor {", "> 1000*watchedFor {"},
	{"heat-not-renumbered", "old heat stays at the number of its region after a split", "scheduler/internal/heat/map.go",
		"= moved.apply(c.spans[i].extent)", "= renumbering(nil).apply(c.spans[i].extent)"},
	{"heat-forgets-parent", "traffic from before a split counts only for the part that keeps the id", "scheduler/internal/heat/map.go",
		"cover(old, moved)", "cover(nil, moved)"},
	{"heat-keeps-the-idlest", "a hot region shares its span with its neighbours", "scheduler/internal/heat/map.go",
		"cmp.Compare(b.rates[m], a.rates[m])", "cmp.Compare(a.rates[m], b.rates[m])"},
}
