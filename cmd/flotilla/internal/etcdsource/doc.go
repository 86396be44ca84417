// Package etcdsource reads the keys of a running etcd at one revision, for flotilla kv import.
//
// A [Reader] asks for one small page at a time, to spare etcd's memory. It turns the lease of a
// key into the time at which that lease would end without renewal. It only reads, and it uses only the
// messages of etcd's API: etcd's own client would connect through the environment's proxy.
//
// If a key changes its lease during the import, the new lease determines its deadline. If the key
// loses its lease, it gets no deadline.
//
// For --keep-revisions, [Reader.NextExact] and [Reader.Leases] return keys and leases unchanged.
//
// A [Snapshot] has the same methods for the keys of a snapshot file.
package etcdsource
