package mutants

// Events are the mutants of the audit log.
var Events = []Mutant{
	{"events-late-write", "a write that arrives late replaces a newer event", "scheduler/internal/events/log.go",
		"\ttxn.If = append(slices.Clip(txn.If), storage.Cond{Key: storage.NewestEventPath, Revision: h.revision})\n", ""},
	{"events-repeated", "an event is stored again after a lost response", "scheduler/internal/events/log.go",
		"id != 0 && id <= h.newest", "id != 0 && id < h.newest"},
	{"events-unbounded", "old events are never deleted", "scheduler/internal/events/log.go",
		"if id > l.kept {", "if id > 100*l.kept {"},
	{"events-page-skips", "the next page begins after the newest event, although the limit cut this one", "scheduler/internal/events/read.go",
		"\t\tpage.Next = page.Events[limit-1].ID\n", ""},
	{"events-back-too-soon", "a new leader reports a dead store as back", "scheduler/internal/events/observer.go",
		`was != "" && s.Stats != nil:`, `was != "":`},
	{"events-flapping", "a flapping store fills the log", "scheduler/internal/events/flaps.go",
		"case w.count <= flapAllowance:", "case w.count > 0:"},
	{"events-acknowledged-early", "a request is acknowledged although its event is not stored", "scheduler/server/audit_handler.go",
		"!request.Finish(ctx) {", "!request.Finish(ctx) && ctx == nil {"},
	{"events-forged-caller", "a caller's own header is believed", "scheduler/server/audit_caller.go",
		"[]byte(token)) == 1 {", "[]byte(token)) >= 0 {"},
	{"events-member-as-caller", "a forwarded request is attributed to the member", "scheduler/server/audit_caller.go",
		"r.Header.Set(callerHeader, header)", "r.Header.Del(callerHeader)"},
}

// WatchedCache are the mutants of a client's cache that follows the watch of the topology.
var WatchedCache = []Mutant{
	{"cache-late-leader", "a slow watch restores a leader that a store has already replaced", "kv/client/internal/cache/watch.go",
		"return !ahead && now", "return (ahead || e.region != nil) && now"},
	{"cache-crossed-look-up", "a change that was in transit replaces the result of a later look-up", "kv/client/internal/cache/watch.go",
		"now.Sub(e.learned) >= inTransit", "now.Sub(e.learned) >= 0"},
	{"cache-whole-cluster", "the cache takes all parts of all splits", "kv/client/internal/cache/watch.go",
		" && !o.region.unused.Load() {", " {"},
	{"cache-loses-parts", "the cache keeps only the first part of a split", "kv/client/internal/cache/watch.go",
		"s.parts < maxParts &&", "s.parts < 0 &&"},
}
