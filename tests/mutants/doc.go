// Package mutants plants bugs in the product and checks that the tests catch them.
//
// A Mutant replaces one correct line with a wrong one. The changed file exists only as a build
// overlay. A mutant that reproduces a real system's bug is named after its row in tests/proof.md,
// such as R1, S1, T2 or P4. Add mutants only for data safety and rights.
//
// A rig is a selection of one package's tests. A suite is a list of mutants with the rigs that must
// catch them, and suites_test.go has the table of suites. Every test run checks that the table
// still matches the source. Planting the bugs takes minutes for each suite:
//
//	make mutants SUITE=list
//	make mutants SUITE=txn
//	make mutants SUITE=txn MUTANTS_FLAGS='-only T6-own-lock -full'
//	make mutants SUITE=all MUTANTS_FLAGS='-sample 8 -seed 7'
//
// The runner stops at the first test that catches a mutant. It begins with the rigs of the mutant's
// own package, and within them with the tests that tests/proof.md names for the mutant. A failure
// counts only if the same command passes without the mutant. If it does not, or if the mutant does
// not compile, the run fails.
//
// A survivor fails the run too. Write the missing test. If the mutant cannot change any behaviour,
// record the reason in its suite's survivors instead.
//
// MUTANTS_FLAGS takes these flags:
//
//	-full       run every rig on every mutant, and print which rigs catch it
//	-only a,b   plant only these mutants
//	-rigs a,b   run only these rigs; survivors then do not fail the run
//	-long       run the rigs with more seeds
//	-out file   write the table to a file
//	-keep file  save the verdicts, so that an interrupted run can continue
package mutants
