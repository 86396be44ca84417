// Package enginecut tests engines under power cuts.
//
// A child process (the test binary itself) writes numbered batches to an engine on a
// crashfs, and reports which of them the engine calls durable. The test cuts the power at
// an arbitrary sync, possibly while the engine opens. The next child must find a prefix
// of the batches that includes all durable ones, and continues from there.
//
// A child may also be killed during a sync. The next child then finds data that is only
// in the page cache, and must sync it before calling it durable.
//
// A failed sync must end the child within a second, and no unsynced batch may be called
// durable.
//
// The tests need Linux, /dev/fuse and root. Otherwise they are skipped with the reason.
package enginecut
