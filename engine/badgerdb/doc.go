// Package badgerdb is the default engine: Badger v4, which is imported here and
// nowhere else.
//
// Badger alone promises less than an engine must, so it is used in a narrow way:
//
//   - Versions are sequence numbers. Badger runs in managed mode: batch n is committed
//     at version n, and readers use the last completed version, so they never see a
//     partly inserted batch.
//   - The Raft log is the write-ahead log. Nothing is synced per batch, and the
//     memtable logs (*.mem) are deleted before opening, because they may have holes.
//     Whole memtables remain, in the order in which they were filled: a prefix.
//     DurableSeq is the highest version in the tables.
//   - Old versions below the oldest open view are dropped. Otherwise every version of
//     every row would stay for ever.
//   - Badger may drop a tombstone while an older table of level 0 still holds its row. One row in
//     every memtable makes that impossible (anchor.go).
//   - Values of 1 KiB or more are separated ("apart") into value files (package blob),
//     so compactions move only pointers. A memtable's values are synced before Badger
//     can flush it (apart.go, memtable.go). Badger's value log is not used: it does not
//     detect damage, and its garbage collection brings deleted rows back.
//   - Unreferenced values are collected file by file (collect.go). The files take at
//     most 2.5 times the live bytes, plus four memtables, plus the bytes written during
//     a collection. The larger the excess, the less the collector pauses (budget.go).
//     With few writes or less free disk space, less garbage is allowed.
//   - Badger compacts only levels that grow. So the engine estimates the bytes of deleted rows
//     (deleted.go), and reclaims them itself (reclaim.go).
//   - Every stored value carries a checksum that is tied to its key. Badger does not check its
//     blocks, and takes a damaged one for the end of its table. So the engine checks them
//     (table_file.go): before a table's first use after a start (guard.go), continuously
//     (scrub.go), on request (verify.go), and for the input of every compaction (inputs.go).
//     Reads near known damage fail (suspects.go).
//   - Badger only logs its background errors. Its logger recognizes them and stops the
//     engine (logger.go). One error is not even logged: a compaction omits a table that
//     it could not write. So compactions are audited (audit.go). An untested version of
//     Badger must show that it logs the same messages (version.go).
//   - Badger writes through memory maps of sparse files, so a full disk kills the
//     process. Disk space is therefore reserved before each batch, and compactions wait
//     for it (room.go).
//   - Badger skips the tombstones of deleted rows one by one. So iterators check their
//     bounds and Stop as they pass them (iterator.go), and jump over ranges that
//     are known to be empty (emptied.go).
//   - Unsynced files can keep Badger from opening after a power cut, and look durable
//     after a killed process. Open repairs both first (leftovers.go, manifest.go). File
//     names must become durable in order, as on journaling file systems: Badger's flush
//     does not sync the directory.
//
// Directories of the first release keep all values in tables, the long ones cut into
// pieces (pieces.go), so that the first release can still open them.
//
// Badger has no public flush; Flush uses a costly workaround (durable.go), so use it
// sparingly. FORMAT.md describes the bytes.
package badgerdb
