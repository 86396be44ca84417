package mutants

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	suiteName = flag.String("suite", "", "plant the mutants of this suite, or a -sample of all; list names the suites")
	sample    = flag.Int("sample", 8, "with -suite all: the number of mutants")
	seed      = flag.Uint64("seed", 1, "with -suite all: chooses the mutants")
	full      = flag.Bool("full", false, "run every rig on every mutant")
	only      = flag.String("only", "", "plant only these mutants, separated by commas")
	onlyRigs  = flag.String("rigs", "", "run only these rigs, separated by commas")
	long      = flag.Bool("long", false, "run the long form of every rig")
	out       = flag.String("out", "", "write the table to this file")
	keep      = flag.String("keep", "", "save verdicts in this file, and reuse them unless -only names the mutant")
)

// TestMutants is make mutants.
func TestMutants(t *testing.T) {
	s := findSuite(*suiteName)
	switch {
	case *suiteName == "":
		t.Skip("needs -suite: see make mutants")
	case *suiteName == "list":
		fmt.Print(listSuites())
		return
	case *suiteName == "all":
		plantSample(t)
		return
	case s == nil:
		t.Fatalf("no suite is called %q; the suites are:\n%s", *suiteName, listSuites())
	}

	mutants, err := choose(s.mutants, *only, func(m Mutant) string { return m.Name })
	require.NoError(t, err, "-only")
	plantAll(t, s, mutants)
}

// plantAll judges some mutants of a suite, and reports the table.
func plantAll(t *testing.T, s *suite, mutants []Mutant) {
	known, err := readVerdicts(*keep, *full)
	require.NoError(t, err, "-keep")
	run := newRunner(t, s)

	forEach(mutants, func(m *Mutant) {
		if err := judgeAndCheck(s, run, known, m); err != nil {
			t.Errorf("%s: %v", m.Name, err)
		}
	})

	table := s.table(run.rigs, known)
	if *out == "" {
		fmt.Print(table)
		return
	}
	require.NoError(t, os.WriteFile(*out, []byte(table), 0o644))
}

func judgeAndCheck(s *suite, run *runner, known *verdicts, m *Mutant) error {
	v := known.get(m.Name)
	if v == nil || *only != "" {
		var err error
		v, err = run.judge(m)
		// After an error, this removes the verdict of an earlier run.
		if err := errors.Join(err, known.put(m.Name, v)); err != nil {
			return err
		}
	}

	if *onlyRigs != "" { // the other rigs may catch a survivor
		return nil
	}
	return s.check(m.Name, v)
}

func newRunner(t *testing.T, s *suite) *runner {
	t.Helper()
	rigs, err := choose(s.rigs, *onlyRigs, func(r rig) string { return r.name })
	require.NoError(t, err, "-rigs")
	for i, r := range rigs {
		if *long && r.long != nil {
			rigs[i].args = r.long
		}
	}

	repository, err := filepath.Abs(root)
	require.NoError(t, err)
	original := &build{repository: repository, dir: t.TempDir()}
	return &runner{original: original, rigs: rigs, proof: readProof(t), full: *full, logf: t.Logf}
}

func readProof(t *testing.T) string {
	t.Helper()
	proof, err := os.ReadFile(filepath.Join(root, "tests/proof.md"))
	require.NoError(t, err)
	return string(proof)
}

// forEach calls f for every mutant, with one call at a time for each core.
func forEach(mutants []Mutant, f func(*Mutant)) {
	slots := make(chan struct{}, runtime.GOMAXPROCS(0))
	var calls sync.WaitGroup
	for _, m := range mutants {
		slots <- struct{}{}
		calls.Go(func() {
			f(&m)
			<-slots
		})
	}
	calls.Wait()
}

func findSuite(name string) *suite {
	for i := range suites {
		if suites[i].name == name {
			return &suites[i]
		}
	}
	return nil
}

func listSuites() string {
	var b strings.Builder
	for _, s := range suites {
		fmt.Fprintf(&b, "%-16s %3d mutants of %s\n", s.name, len(s.mutants), s.title)
	}
	return b.String()
}

// choose returns a copy of the items that a comma-separated list names, or of all if it is empty.
func choose[T any](items []T, list string, nameOf func(T) string) ([]T, error) {
	names := strings.Fields(strings.ReplaceAll(list, ",", " "))
	for _, name := range names {
		if !slices.ContainsFunc(items, func(item T) bool { return nameOf(item) == name }) {
			return nil, fmt.Errorf("the suite has nothing called %q", name)
		}
	}
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool {
		return len(names) > 0 && !slices.Contains(names, nameOf(item))
	}), nil
}
