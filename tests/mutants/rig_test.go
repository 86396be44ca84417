package mutants

import (
	"regexp"
	"slices"
	"strings"
)

// rig is a selection of one package's tests.
type rig struct {
	name      string // rigs of one name share a column of the table
	pkg       string
	run       string // for -test.run
	skipTests string // for -test.skip
	args      []string
	long      []string // replaces args with -long
	processes bool     // it runs the binary flotilla, which gets the bug too
	below     []string // it runs only on mutants whose files begin with one of these; nil: on all
}

func (r rig) runsOn(m *Mutant) bool {
	return r.below == nil || slices.ContainsFunc(r.below, func(prefix string) bool {
		return strings.HasPrefix(m.File, prefix)
	})
}

// includes reports whether the rig runs the whole of a top-level test.
func (r rig) includes(test string) bool {
	skipped := r.skipTests != "" && regexp.MustCompile(r.skipTests).MatchString(test)
	return !skipped && regexp.MustCompile(r.run).MatchString(test)
}

// flags returns the arguments of the test binary.
func (r rig) flags() []string {
	return append([]string{"-test.failfast", "-test.run=" + r.run, "-test.skip=" + r.skipTests}, r.args...)
}

// cheapestFirst orders the rigs for a run that stops at the first failure. The rigs of the mutant's
// own package need the least compiling, and come first. The tests that the proof names for the
// mutant run before the whole rigs, which still run if those tests pass.
func cheapestFirst(rigs []rig, m *Mutant, proof string) []rig {
	named := namedTests(proof, m)
	var narrowed []rig
	for _, r := range rigs {
		tests := slices.DeleteFunc(slices.Clone(named[r.pkg]), func(test string) bool { return !r.includes(test) })
		if len(tests) > 0 {
			r.run = "^(" + strings.Join(tests, "|") + ")$"
			narrowed = append(narrowed, r)
		}
	}

	var own, others []rig
	for _, r := range slices.Concat(narrowed, rigs) {
		if strings.HasPrefix("./"+m.File, r.pkg+"/") {
			own = append(own, r)
		} else {
			others = append(others, r)
		}
	}
	return append(own, others...)
}

var proofTest = regexp.MustCompile("`([a-z0-9/]+) (Test\\w+)")

// namedTests returns the tests in a mutant's rows of the proof, by package.
func namedTests(proof string, m *Mutant) map[string][]string {
	tests := map[string][]string{}
	for row := range strings.Lines(proof) {
		if !strings.Contains(row, "`"+m.Name+"`") {
			continue
		}
		for _, match := range proofTest.FindAllStringSubmatch(row, -1) {
			pkg := "./" + match[1]
			tests[pkg] = append(tests[pkg], match[2])
		}
	}
	return tests
}
