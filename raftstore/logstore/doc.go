// Package logstore keeps the Raft logs of all regions of one store in one
// sequence of segment files.
//
// Start with Store, Group and Region. A Group holds the writes of one round: entries,
// hard states and small marks of any number of regions, as data. Write puts the groups
// it is given into one record group, with one pwrite and one fdatasync, and only then
// shows them to readers. Region is the read side: a log as Raft reads it, safe from any
// goroutine.
//
//	raft workers ──Group──▶ Write ──▶ [header|group|group|...|zeros] segment files
//	                          │
//	                          └─ after the sync ─▶ Region: index, terms, marks, cache
//
// Write encodes the groups into one buffer (record.go), picks the place (segment.go),
// writes and syncs it, and publishes it (region.go). Open reads the same bytes back and
// publishes them through the same code (recover.go). Memory holds 16 bytes per entry
// (position and checksum), and the newest entries themselves up to a limit (cache.go).
// Purge frees the oldest segments once no live entry is in them, after rewriting their
// few live states (purge.go) and the few entries of idle regions (cold.go).
//
// Invariants:
//
//   - A successful Write survives a power cut completely.
//   - Nothing is visible before it is durable, also after a restart: Open syncs the
//     tail it has read before it shows it.
//   - Only the last group can be torn, because the next one is not written before its
//     sync has succeeded. Damage followed by a later group is therefore damage to
//     durable data: Open returns Corrupt and changes nothing.
//   - Stale bytes of a recycled file never validate: each use of a file has its own
//     random generation, carried by every group, and each group names the checksum of
//     its predecessor.
//   - The first error of a write or a sync is final. A sync is never repeated, since a
//     kernel may have dropped the pages it could not write.
//   - Segments are purged oldest first, and a durable mark records below which number
//     they may be missing. Any other gap is Corrupt.
//
// FORMAT.md describes the bytes; a golden file pins them.
//
// The package does not lock its directory (the node does) and does not know when a log
// may be compacted (raftstore does). A region with a long log pins the oldest of its
// segments, and Stats names it.
package logstore
