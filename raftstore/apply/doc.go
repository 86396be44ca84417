// Package apply turns committed entries into data.
//
// Start with command.go, the encoding of log entries, and with Applier and Round. An
// Applier belongs to one region and to one apply worker: it knows the region's
// descriptor and how far its log has been applied. A Round collects the effects of many
// regions' entries in one engine batch, writes it, reports how far each region is
// applied, and then answers the proposals:
//
//	task.Entries ── Applier ──> ops ──> Round.batch ── engine.Write ──> Results ──> replies
//
// Invariants:
//
//   - Data and its applied index are in the same batch, so a restart sees both or
//     neither. A batch ends between entries, never inside one. The index is in the
//     region's apply state, or in a row that several regions share (progress.go).
//   - Applying is deterministic: it depends only on the entry and the region's state,
//     not on a clock or on configuration that may differ between stores.
//   - A command proposed for another epoch of the region changes nothing and is
//     answered with region.EpochNotMatch.
//   - A region's floor only grows. It is part of the apply state, and Round.OnFloor
//     receives it before the batch is written.
//   - The same holds for the reset time, which is written before the ranges of its entry
//     are deleted.
//   - A range deletion is not atomic in the engine, so it is alone in its entry.
//     Earlier entries are written first, and the index moves past it only in a later
//     batch. A crash therefore repeats it, which is harmless.
//   - An unreadable entry stops the store. Skipping it would let replicas diverge.
//
// The package does not talk to Raft and starts no goroutine. FORMAT.md describes the
// stored bytes. The steps of a split and a merge are in raftstore/peer/split.go and
// merge.go.
package apply
