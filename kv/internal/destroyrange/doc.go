// Package destroyrange serves UnsafeDestroyRange.
//
// Replicas must stay equal, so a store deletes nothing by itself: it sends KvDeleteRange to the
// leaders of the keys that it holds. It follows keys and not regions, so splits, merges and a
// replica that lags on this store change nothing.
package destroyrange
