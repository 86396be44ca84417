// Package etcdsnapshot writes and reads the files of etcdctl snapshot save. FORMAT.md describes them,
// and ADR 0076 gives the reasons.
//
// A [Builder] takes keys and leases in any order, and returns an [Image], which streams the file.
// [Open] checks a whole file, which may also be the db of a member, and returns its latest keys.
//
// Both sort in temporary files, so their memory does not depend on the keys and values. Neither
// uses bbolt, which maps the whole file into memory and trusts its pages.
package etcdsnapshot
