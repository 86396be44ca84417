// Package idmap maps ids to pointers, for many readers and few writers.
//
// A store looks a region up about ten times for every write. A lookup here takes no lock and
// usually reads one cache line, where sync.Map reads five or more.
package idmap
