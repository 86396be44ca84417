// Package offline implements the commands that work on files and need no running cluster.
//
// The commands fsck and recover rows read the data directory of a stopped store. They hold the
// directory's lock, and change nothing in it. The cert commands manage a directory of certificates
// through package security/authority.
package offline
