// Package snap builds, transfers and installs snapshots. A snapshot brings a whole
// region to a replica that is new or lags too far for the log.
//
// Start with Manager. It owns a directory and does four kinds of work, each with
// limits of its own (Limits):
//
//	engine view ──Build──▶ file ──Send──▶ chunks ──Receive──▶ file ──Ingest──▶ engine
//
// Build writes an engine.Snapshot's part of a region into one file (writer.go,
// frame.go; FORMAT.md describes it). A Handle is a reference to a file. The file stays
// while a Handle is held, and a built file a while longer, so that Find can give it to
// another follower. The file's Manifest travels ahead of it, in the Raft message. Send
// sends the file as chunks over streams it is given, and resumes at the receiver's
// offset when one breaks. Receive, or Accept for callers that push chunks, checks each
// chunk, and the whole file before it becomes visible. Ingest puts it into an engine in
// steps that may be repeated. Status shows all work, with rates, and its recent setbacks.
//
// Invariants:
//
//   - A file has its name only when it is whole and synced, and its directory is synced
//     before any caller sees it. At start, files that the caller's recorded installs do
//     not need are removed.
//   - Nothing of a received file is visible before every byte of it was checked: chunk
//     order and checksums, frames, key order and ranges, the sums of families and file,
//     the manifest, the region's ranges, the caller's Check.
//   - Ingest verifies the whole file before it changes the engine.
//   - The view given to Build is closed, whatever happens.
//   - Work above a limit does not wait; it is rejected with *Busy. A sender that
//     reconnects replaces its own broken stream.
//   - Close waits for every goroutine the package has started.
//
// How an install survives a crash: the caller records durably that it installs the key,
// calls Ingest, and writes the region's new state in a later batch of the same engine.
// Until it knows that this batch is durable it keeps the record and the file: it does
// not release the Handle. After a crash it finds the file by Received and calls Ingest
// again; with a Mark in the batches Ingest resumes at the last mark that survived,
// because an engine recovers a prefix of its batches.
//
// The package does not know Raft, does not dial, and does not decide when a
// replica needs a snapshot or may accept one. It never looks into the encoded
// region descriptor that it carries.
package snap
