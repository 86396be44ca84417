// Package lastbackup keeps the newest backup of all keys, and the newest backup of a prefix, in the
// scheduler's storage.
//
// The reports are only shown to people and to monitoring. The scheduler decides nothing by them,
// and does not know where the files are. A job that finds them lost withdraws its report.
package lastbackup
