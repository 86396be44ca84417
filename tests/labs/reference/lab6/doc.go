// Package lab6 is the reference solution of lab 6. It adapts the prewrite and the commit of package
// percolator, in two phases only, and the latches of package latch to the lab's interfaces.
//
// The executor is not that of package txn, whose latches are private and so hidden from the suite.
package lab6
