package mutants

// Outages are the mutants of the check by which watches notice that all disks went back.
var Outages = []Mutant{
	{"outage-from-bound", "a copy of running servers hides the writes just after it", "scheduler/internal/outages/outages.go",
		"bound-window.Milliseconds()", "bound"},
	{"outage-any-run", "a later restart shortens an outage", "scheduler/internal/outages/outages.go",
		"run != nil && run.Since < o.Bound", "run != nil"},
	{"outage-without-reset", "a watch continues from a lost history", "kv/feed/scan.go",
		"outageEnd: outageEnd", "outageEnd: 0 * outageEnd"},
	{"outage-marks-unrecorded", "a crash resets all watches", "kv/feed/response.go",
		"w.recordMark()", ""},
	{"outage-own-checkpoint", "a lock from before a crash causes a reset", "kv/feed/outages.go",
		"s.checkpoint != s.clientMark || ", ""},
	{"outage-stop-unrecorded", "a restart resets the watches that follow a read", "kv/node/close.go",
		"defer n.uptime.RecordStop()", ""},
}
