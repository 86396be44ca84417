// Package fsck looks through what a stopped store has left on its disk, and says what
// it has found.
//
// Start with Check and Report. Check is given the log as logstore.Inspect sees it and
// the engine, opened for reading; it changes nothing, and goes on behind every damage
// it meets. First it asks recovery.Disk.Examine, which refuses what a start would refuse;
// then it looks where a start does not: at rows that belong to no region, at values
// that fail their checksum, at segments behind the first damage.
//
// A Finding is damage, which somebody must do something about, or a note: a state that
// a crash leaves and the next start puts right by itself.
//
// Finding the directory, its lock and a copy of the engine's files that may be opened
// is the business of kv/node.
package fsck
