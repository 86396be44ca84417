// Package area divides the keys of a cluster by keyspace and by kind.
//
// An [Area] has only raw or only transactional keys, and one owner, so one scan can read it and one
// transaction can write to it. A [Span] is a part of it for one goroutine. All functions calculate
// from a catalog, and call no cluster.
package area
