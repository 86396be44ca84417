// Package lab9 is the reference solution of lab 9: the plain store, with the product's Raft and
// transactions. These files take the place of the plain solution's files of the same names.
package lab9
