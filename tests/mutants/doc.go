// Package mutants shows that the tests of the Raft core can find bugs: it plants
// some and looks who sees them.
//
// A Mutant is one wrong line in the place of a right one. It is never part of the
// product: the toolchain is given the changed file as an overlay, and only for the
// test binary that is to fail. List holds them; those that stand for a bug that a
// real system had carry its name, R1 to R17 as the stories name them. Regions holds
// those of stores full of regions, S1 to S16. Transactions holds those of transactions, T2
// to T33.
//
// The list is held against the source in every run of the tests, so it does not
// rot. With the build tag mutants the rigs are run against each of them, one after
// the other, and the result is printed as a table: make mutants, make region-mutants and
// make txn-mutants.
package mutants
