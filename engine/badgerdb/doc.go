// Package badgerdb is the default engine: Badger v4, which is imported here and
// nowhere else.
//
// Badger alone promises less than an engine must, so it is used in a narrow way:
//
//   - Versions are sequence numbers. It runs in managed mode; batch n is committed
//     at version n, and everybody reads at the last completed one, so a batch that
//     is half in the memtable is not seen.
//   - The Raft log is the write-ahead log. Nothing is synced per batch, and the
//     memtable logs (*.mem) are deleted before opening: replayed, they could come
//     back with holes. What is left are whole memtables in the order in which they
//     were filled: a prefix. DurableSeq is the highest version in the tables.
//   - Old versions are dropped below the oldest open view, or every state of every
//     row would stay for ever.
//   - Values from 1 KiB on lie apart from the tables, in files of ours (blob): compactions
//     move pointers, and not the values. What a memtable points to is made durable before
//     Badger can write it as a table (apart.go, memtable.go). Badger's value log is not used:
//     it does not notice damage, and its garbage collection brings deleted rows back.
//   - Values that no row has any more are given up file by file (collect.go). The files take at
//     most two and a half times what is in use, and four memtables; while old ones are being
//     emptied, also what is written meanwhile, and the more that is, the less the collector
//     pauses (budget.go). On a disk with less room there is less garbage.
//   - Every stored value carries a checksum that is tied to its key.
//   - Its background errors only reach its log. The logger given to it knows them
//     and stops the engine (logger.go). One does not even get there: a table that
//     a compaction could not write is simply left out. So compactions are audited
//     (audit.go).
//   - It writes through maps of sparse files, which on a full disk ends the process. So
//     disk space is set aside before each batch, and compactions wait for it (room.go).
//   - It marks deleted rows and passes the marks one by one. Iterations look around at each
//     step (iterator.go), and leave what DeleteRange has emptied at once (emptied.go).
//   - What a power cut leaves of unsynced files can keep it from opening, and what
//     a killed process leaves of them looks durable. Both are put right before
//     (leftovers.go, manifest.go). Names must become durable in
//     order, as on journaling file systems: its flush does not sync the directory.
//
// Directories of the first release keep all values in tables, the long ones cut into pieces
// (pieces.go), so that it can still be started on them.
//
// There is no public flush; Flush takes a detour (durable.go), so use it
// sparingly. FORMAT.md draws the bytes.
package badgerdb
