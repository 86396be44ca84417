// Package recovery finds a store's replicas on its disk, and completes the work that a crash
// interrupted.
//
// The Raft log lists the regions. The engine records how far each was applied, and may lag the
// log: Raft delivers the missing entries again, so this package replays nothing. Disk.Recover
// first checks that log and engine agree, and writes only if they do. Disk.Examine runs the
// same checks alone, for fsck. The table "The order of writes" in package raftstore lists the
// states that a crash can leave.
//
// The package also writes the initial states of a region, since Recover may have to repeat that.
// Recovery from a lost majority is another subject: see scheduler/recovery.
package recovery
