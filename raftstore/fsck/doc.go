// Package fsck checks the disk of a stopped store and reports its findings.
//
// Start with Check and Report. Check takes the result of logstore.Inspect and an engine
// that is open for reading. It changes nothing and continues after damage. It runs the
// checks of a store's start (recovery.Disk.Examine), and also finds faults that a start
// would miss: rows outside every region, values that fail their checksum, and damaged
// segments after the first one.
//
// A Finding is either damage, which needs an operator, or a note: a state that a crash
// leaves and the next start repairs.
//
// Package kv/node finds the directory, locks it, and provides a copy of the engine's files
// that is safe to open.
package fsck
