// Package purity is an analyzer that finds sources of nondeterminism: goroutines,
// locks, the clock, global random sources, map order, select statements and I/O.
//
// The caller of New selects the code that must be deterministic. A comment with a reason
// exempts a line:
//
//	for id := range p.peers { //deterministic: only counts
//
// The analyzer reads one package at a time and does not follow calls. Imported packages
// must be checked themselves, or be harmless.
package purity
