// Package keyspace defines the catalog of keyspaces and rights, which the scheduler changes and
// every store keeps a copy of.
//
// A keyspace of API V2 owns two ranges of a transactional cluster: the keys that begin with 'r'
// (raw) or 'x' (transactional) and its id in three bytes. A prefix keyspace owns the keys of V1
// clients that begin with its prefix. A region belongs to at most one keyspace, so an [Index]
// decides by the bounds of a region whose keys it holds. A [Mask] says which keys and bounds a
// caller must not learn.
//
// The package is deterministic, and does no input or output.
package keyspace
