// Package feed is a store's side of the change feed, on which watches and incremental backups
// depend. proto/feedpb/feed.proto defines the protocol, package feedrpc serves it, and
// docs/adr/0043-change-feed.md gives the reasons for the design.
//
// # Overview
//
// A [Watch] serves one stream. It divides the client's ranges into spans, each within one region.
// Three timestamps describe a span:
//
//   - The checkpoint: all changes up to it have been sent. The protocol calls it the mark.
//   - The resolved time: no more versions will appear at or below it. It is the smaller of the
//     region's closed time and the start of the span's oldest lock. TiKV calls it resolved_ts.
//   - The buffer start: the store copies versions into memory as it applies them, and has missed
//     none above this time.
//
// A replica's closed time promises that every transaction that commits by then already has its
// version or its lock there. docs/adr/0040-closed-time.md explains how it advances.
//
// A pass sends the versions in (checkpoint, resolved time], a page at a time, and then raises the
// checkpoint. It takes them from the store's [ChangeBuffer] if the checkpoint has reached the
// buffer start. Otherwise it scans the engine. Apply never waits for a client: when the buffer is
// full, it drops the changes of the slowest spans, which get a later buffer start and catch up by a
// scan.
//
// # Example
//
// Key a was committed at 12, and a client asks for the changes after 10. Each row shows the span
// after an event. TestDocumentedExample replays this table.
//
//	   event                               closed  buffer start  checkpoint  sent
//	1  the watch begins at 20              15      20            10          nothing
//	2  b commits at 22                     15      20            10          nothing
//	3  the closed time rises               25      20            25          a@12 b@22 by scan
//	4  c is locked at 30, d commits at 34  40      20            30          nothing
//	5  c commits at 32                     40      20            40          c@32 d@34 from buffer
//	6  e commits at 45, overflow at 50     40      50            40          nothing
//	7  the closed time rises               55      50            55          e@45 by scan
//
// In row 1, the span begins to buffer and then gets timestamp 20, so everything that it has missed
// is at or below 20. A scan up to 15 would leave a gap before the buffer, so the span waits. The
// scan in row 3 finds b, which is also in the buffer. That copy is now below the checkpoint, and is
// discarded.
//
// In row 4, c may still commit at any time above 30, so the checkpoint stops there, and d waits in
// the buffer. A checkpoint of 40 would have lost c@32 for a client that resumes from it.
//
// In row 6, the buffer overflows and drops e. The span begins again as in row 1, and keeps its
// checkpoint, so the client notices only a delay.
//
// # Invariants
//
//  1. A checkpoint never falls, and a pass ends at a time that was resolved when it began. Any
//     replica can therefore continue from a checkpoint (resolved.go).
//  2. A checkpoint rises only when its pass has covered all keys of the span. A pass sends each
//     version once, even if its span splits or its source changes on the way (span.go, page.go).
//  3. While a span's queue in the buffer is active, it has every applied version above the buffer
//     start that the client still needs. A queue that loses one change becomes inactive, and a pass
//     checks that whenever it reads the queue (queue.go, Watch.setBufferStart).
//  4. The buffer learns of a change before any reader can see it. A watch that finds a lock gone
//     therefore finds its version in the queue, or learns that it must scan (follow.go).
//  5. No version is skipped silently. If garbage collection may have removed one, the watch fails.
//     If a range deletion may have, the client gets a reset: the keys' whole contents (scan.go).
//     So does a client whose checkpoint is from a history that the disks have lost (outages.go),
//     also in a recovery from a lost majority.
//  6. A client that does not read holds one response, and no view of the engine or mutex. The
//     buffer stays within its limit (buffer.go).
//
// Raw keys have no versions, and get a weaker guarantee, which raw.go describes.
//
// # Reading the code
//
// Begin with span.go, and then read Watch.step, which is one iteration of a watch's loop. It calls
// buffer_pass.go and scan.go for the two kinds of pass.
//
// Each watch runs in its caller's goroutine, and shares only its spans' bounds and queues and its
// wake-up signal with apply. The package starts no goroutine and waits only through an env.Env, so
// tests/sim/watches can run it deterministically.
package feed
