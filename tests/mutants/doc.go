// Package mutants plants bugs in the product and reports which tests find them.
//
// A Mutant replaces one correct line with a wrong one. The changed file exists only as a
// build overlay for the test binary that should fail. List holds the mutants of the Raft
// core, Regions the mutants of stores, Transactions those of transactions, and Scheduler
// those of the scheduler. A mutant that reproduces a real system's bug is named after its
// row in tests/proof.md, such as R1, S1, T2 or P4.
//
// Every test run checks that the lists still match the source. With the build tag
// mutants, the tests run against each mutant in turn and the result is printed as a
// table: see make mutants, make region-mutants, make txn-mutants and make scheduler-mutants.
package mutants
