package mutants

const (
	runChangesFile = "kv/internal/deletedruns/changes.go"
	runScanFile    = "kv/internal/deletedruns/scan.go"
	runCursorFile  = "kv/mvcc/deleted_runs.go"
)

// Scans are bugs of the runs of deleted keys. All but the last four make a scan skip a live key.
var Scans = []Mutant{
	{"run-not-cut", "a write leaves its key in a run", runChangesFile,
		"t.cut(spanOfKey(key))", "continue"},
	{"run-survives-snapshot", "a replaced range keeps its runs", runChangesFile,
		"\t\tt.cut(c.keys)\n", ""},
	{"run-misses-write", "a new run covers a key that was written during its scan", runChangesFile,
		"s.noteChange(c)", "_ = s"},
	{"run-misses-unfinished", "a new run covers a key that is being written", runScanFile,
		"s.noteChange(unfinished)", "_ = unfinished"},
	{"run-misses-many", "a scan forgets the writes beyond its limit", runScanFile,
		"*last = last.hull(keys)", "_ = last"},
	{"run-of-later-view", "a scan skips a run that was found in a later view", runScanFile,
		"r.added > s.additions || ", ""},
	{"run-of-later-time", "an old read skips keys that were deleted after it", runScanFile,
		"r.since > s.at || ", ""},
	{"run-joined-early", "joined runs get the earlier time", "kv/internal/deletedruns/run.go",
		"= max(a.since, b.since), min(", "= min(a.since, b.since), min("},
	{"run-of-old-read", "an old read takes a key with a newer version for deleted", runCursorFile,
		"c.newer || found", "found"},
	{"run-of-unread-key", "a key that could not be read counts as deleted", runCursorFile,
		"!c.valid && c.it.Err() != nil", "false"},
	{"run-unverified", "a run is remembered although damage may have hidden keys", runCursorFile,
		"highest.To); err != nil", "highest.To); false"},
	{"run-always-joined", "a read that is a little late passes all deleted keys", "kv/internal/deletedruns/run.go",
		"since-min(a.oldest, b.oldest) <= age", "true"},
	{"run-never-divided", "a read that is older than the first scan passes all deleted keys", runCursorFile,
		"r.keys == maxRunKeys", "false"},
	{"scan-never-waits", "all scans after a restart read all deleted keys", "kv/txn/slow_scans.go",
		"a.mayWait && ", "false && "},
	{"scan-waits-for-any", "a scan waits for one of other keys", "kv/txn/slow_scans.go",
		" && other.keys.Contains(key)", ""},
}
