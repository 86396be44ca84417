// Package disk is an in-memory disk with the failure modes of real ones, for crash tests.
//
// A Disk is a vfs.FS. It keeps a visible and a durable image. In a power cut, any
// difference between them may be kept, lost or torn:
//
//   - File data is durable after Sync or SyncData. Until then each 4 KiB page may be
//     kept, lost, or torn at 512-byte sectors. Pages are also written back early at
//     random.
//   - A name (create, rename, remove, mkdir) is durable after a sync of its directory.
//     Until then names may be kept in order or at random.
//   - After a failed sync the pages count as clean, and a second sync succeeds without
//     writing them, as on Linux.
//
// Crash cuts the power and reboots; a seed chooses the outcome. Kill ends only the
// process: its writes stay in the page cache, where a later Crash may lose them. Both
// invalidate open handles. CutAt cuts the power at a chosen change, so that a test can
// try every one, and Clone lets it try many outcomes of one cut. Inject fails or stalls
// chosen operations, Flip and Zero damage durable data, and Counts returns operation
// counts.
//
// With the same seeds, the same calls leave the same bytes. The package does not
// interpret the data.
package disk
