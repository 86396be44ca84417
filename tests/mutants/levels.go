package mutants

// Levels are the mutants of feature levels and of the sweep of expired values.
var Levels = []Mutant{
	{"L1-older-store-ignored", "the level rises although a store of an older release is registered", "scheduler/cluster/level.go",
		"XXX_unrecognized) < wanted {", "XXX_unrecognized) < 1 {"},
	{"L1-unknown-stores", "a recovered scheduler raises the level before it knows all stores", "scheduler/cluster/level.go",
		" || !c.KnowsAllStores()", ""},
	{"L1-lost-answer", "an older store registers after a write of the level whose answer was lost", "scheduler/cluster/level.go",
		"\tif err := c.settleLevel(ctx); err != nil {\n\t\treturn err\n\t}\n", ""},
	{"L1-not-adopted", "a replacement scheduler does not learn the level from a store", "kv/node/register.go",
		"if n.level.inForce.Load() {", "if false {"},
	{"L2-not-announced", "a store sends new entries without announcing the level", "kv/node/level_streams.go",
		"if !s.done && s.level.inForce.Load() {", "if false {"},
	{"L2-snapshot", "a store does not hear the announcement before a snapshot", "kv/node/level_streams.go",
		" || info.FullMethod == snapshotMethod", ""},
	{"L3-any-row", "a sweep deletes a value that was written after the sweep had read its row", "kv/raw/sweep.go",
		"Value: bytes.Clone(stored[:expiringHead])", "Value: bytes.Clone(stored[:1])"},
	{"L3-own-clock", "a store whose clock is ahead deletes live values", "kv/raw/sweep.go",
		"min(own, clockAt(agreed))", "max(own, clockAt(agreed))"},
	{"L4-failure-forgotten", "a sweep that fails leaves its expired values for ever", "kv/raw/sweep.go",
		"\t\ts.Expiries.lower(r.StartKey, r.EndKey, unknown, 0)\n", ""},
	{"L4-write-forgotten", "a sweep forgets the expiry of a value that is written while it runs", "kv/raw/expiries.go",
		"= min(spans[i].earliest, earliest), ", "= earliest, "},
	{"L4-always-due", "regions without expired values are read again and again", "kv/raw/expiries.go",
		"= never, 0\n", "= unknown, 0\n"},
}
