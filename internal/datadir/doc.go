// Package datadir locks the data directory of a store or a scheduler, writes its small files
// durably, and defines the errors for a directory that cannot be used.
//
// Callers examine a directory before they lock it: only Lock, Write, WriteIdentity and Remove
// change anything, so a rejected directory stays as it was.
//
// The package does not interpret the files. kv/node/FORMAT.md and scheduler/storage/FORMAT.md
// describe them.
package datadir
