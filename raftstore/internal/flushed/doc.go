// Package flushed tracks how far a region's applied entries have reached the engine's files.
// Only that part of its Raft log may be compacted.
package flushed
