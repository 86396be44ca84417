// Command starter writes a student's module.
//
//	starter [-source DIR] [-solution reference|solutions|PART,...] DIR
//
// The module holds a copy of the product as its dependency, the texts, the suites, the grader, and
// the solutions of tests/labs/solutions with gaps (gaps.go). With -solution it fills all gaps, or
// those of the listed parts (solved.go). The command reads only files, so the source may be a checkout
// or a package.
package main
