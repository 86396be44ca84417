// Package lab6 is the suite of lab 6: two-phase commit. The comments of its interfaces are the rules
// that it checks.
//
// [Steps] in lab6.go decides about one key at a time. Part 6b adds [Latches] and [Executor], in
// lab6b.go, for concurrent requests with several keys; its steps are in scenarios.go.
package lab6
