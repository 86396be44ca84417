package mutants

// Findings are the mutants of the scheduler's list of findings.
var Findings = []Mutant{
	{"findings-forget-since", "a finding begins again with every look", "scheduler/internal/finding/tracker.go",
		"e.since, e.listed = old.since, old.listed", "e.listed = old.listed"},
	{"findings-flap", "a measured finding ends with the first good value", "scheduler/internal/finding/tracker.go",
		"e.kind.linger > 0 &&", "e.kind.linger < 0 &&"},
	{"findings-drain-ignores-progress", "a long drain counts as stalled", "scheduler/internal/finding/stores.go",
		"strconv.Itoa(o.fewest[d.Store])", "strconv.Itoa(0)"},
	{"findings-split-is-progress", "a stalled drain is never listed while its regions split", "scheduler/internal/finding/stores.go",
		"strconv.Itoa(o.fewest[d.Store])", "strconv.Itoa(d.Left)"},
	{"findings-delay-is-skew", "a scheduler that answers slowly seems to have a wrong clock", "scheduler/internal/finding/processes.go",
		"max(m.Vitals.Clock.Sub(m.Answered), 0) + min(m.Vitals.Clock.Sub(m.Asked), 0)", "m.Vitals.Clock.Sub(m.Answered)"},
	{"findings-follow-stalls-for-a-day", "a stalled backup follow is treated like a nightly job", "scheduler/internal/finding/backups.go",
		"min(limit, maxFollowLag)", "max(limit, maxFollowLag)"},
	{"findings-chain-holds-safe-point", "a nightly incremental backup raises a finding every day", "scheduler/internal/finding/upkeep.go",
		"b != nil && o.keepsChain(", "false && o.keepsChain("},
	{"findings-chain-awaits-no-round", "the safe point seems stuck after each incremental backup", "scheduler/internal/finding/upkeep.go",
		"twoHeartbeats + 2*p.Interval", "twoHeartbeats"},
	{"findings-loop-misses-failure", "a failed store waits for the next regular inspection", "scheduler/internal/inspector/inspector.go",
		"!slices.Equal(marks, seen)", "slices.Equal(marks, seen[:0])"},
	{"findings-loop-never-rests", "an idle scheduler scans all regions every second", "scheduler/internal/inspector/inspector.go",
		"idleFactor = 500", "idleFactor = 1"},
	{"findings-survives-silent-store", "a killed store counts as a spare one", "scheduler/internal/plan/survives.go",
		"!s.Down()", "s.State != health.Disconnected"},
	{"findings-survives-pending-peer", "a replica that waits for a snapshot counts as a spare one", "scheduler/internal/plan/survives.go",
		"replica.Judge(v.Now, r, p, s.Damaged, links) != replica.Well", "!replica.Judge(v.Now, r, p, s.Damaged, links).Alive()"},
}
