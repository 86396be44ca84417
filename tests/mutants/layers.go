package mutants

// Layers are the mutants of incremental backups, and of the restore to a time.
var Layers = []Mutant{
	{"layer-reset-ignored", "a range that was deleted between two layers comes back", "backup/restore_layers.go",
		"changes.Reset(c.Range())", "_ = c"},
	{"layer-gap-restored", "a time is restored whose changes were deleted with their range", "backup/restore_layers.go",
		"c.Range(), c.Gap())", "c.Range(), layer.Gap{})"},
	{"layer-reset-too-early", "the last time before a range deletion lacks the deleted keys", "backup/internal/layer/events.go",
		"uint64(e.At) + 1", "uint64(e.At)"},
	{"layer-ends-in-gap", "an incremental backup ends at a time that cannot be restored", "backup/incremental.go",
		" && c.layers.Restorable(uint64(mark))", ""},
	{"layer-holds-its-end", "the hold moves to the end of a layer that is not durable yet", "backup/incremental.go",
		"\tm := c.meter(", "\t_, _ = c.HoldAt(ctx, c.added().Hold, until, time.Hour)\n\tm := c.meter("},
	{"layer-time-goes-back", "a chain is continued or replaced by a cluster with an earlier time", "backup/chain.go",
		"uint64(now) <= end", "now == 0"},
	{"layer-of-another-cluster", "a chain is continued or replaced by another cluster", "backup/chain.go",
		"m.ClusterID != j.Scheduler.ClusterID()", "m.ClusterID == 0"},
	{"layer-later-changes", "a restore applies the whole last layer", "backup/internal/layer/chain.go",
		"change.Time > at", "change.Time > p.Last.UpTo"},
	{"layer-restore-moves-on", "a continued restore takes the chain's new end", "backup/restore.go",
		"m = moment{r.at, r.at}", "m = moment{}"},
	{"layer-stale-raw-keys", "old raw keys are restored as those of a later time", "backup/restore_layers.go",
		"case !r.OldRawKeys && ", "case false && "},
	{"layer-full-backup-lacks-keys", "a full backup is restored without the keys that were deleted during its copy", "backup/restore_gaps.go",
		"Before: d.At}", "Before: 0}"},
	{"layer-pruned-while-growing", "a plain backup displaces the chain that a job writes to", "backup/prune.go",
		" && !growing", ""},
}
