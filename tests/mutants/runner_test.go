package mutants

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// verdict holds the rigs that have caught a mutant, and the time that each needed. It is empty for
// a survivor.
type verdict map[string]time.Duration

// runner judges mutants. It is safe for concurrent use.
type runner struct {
	original *build
	rigs     []rig
	proof    string // the text of tests/proof.md
	full     bool   // go on after the first rig that catches a mutant
	logf     func(format string, args ...any)

	baselines    memo[outcome] // runs without a mutant, by command
	dependencies memo[string]  // the directories that a package's tests are built from
}

// judge plants a mutant and runs the rigs on it. After an error there is no verdict.
func (run *runner) judge(m *Mutant) (verdict, error) {
	rigs, err := run.rigsFor(m)
	if err != nil {
		return nil, err
	}

	dir, err := os.MkdirTemp(run.original.dir, "")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir) // the binaries are large
	mutated := &build{repository: run.original.repository, dir: dir}
	if err := mutated.plant(m); err != nil {
		return nil, err
	}

	v := verdict{}
	for _, r := range rigs {
		if _, caught := v[r.name]; caught {
			continue
		}
		o, err := mutated.run(r)
		if err != nil {
			return nil, err
		}
		if !o.failed {
			continue
		}
		if err := run.confirm(r, o); err != nil {
			return nil, err
		}

		run.logf("%s: caught by %s: %s", m.Name, r.pkg, o.cause())
		v[r.name] = o.took
		if !run.full {
			break
		}
	}
	return v, nil
}

// rigsFor returns the rigs that can catch a mutant, in the order in which to run them.
func (run *runner) rigsFor(m *Mutant) ([]rig, error) {
	dir := filepath.Join(run.original.repository, path.Dir(m.File))
	var rigs []rig
	for _, r := range run.rigs {
		if !r.runsOn(m) {
			continue
		}
		dirs, err := run.dependencies.get(r.pkg, func() (string, error) {
			return run.original.goCommand("list", "-deps", "-test", "-f", "{{.Dir}}", r.pkg)
		})
		if err != nil {
			return nil, err
		}
		if r.processes || slices.Contains(strings.Split(dirs, "\n"), dir) {
			rigs = append(rigs, r)
		}
	}

	if run.full {
		return rigs, nil
	}
	return cheapestFirst(rigs, m, run.proof), nil
}

// confirm returns an error unless the mutant is the cause of a rig's failure.
func (run *runner) confirm(r rig, failure outcome) error {
	command := r.pkg + " " + strings.Join(r.flags(), " ")
	baseline, err := run.baselines.get(command, func() (outcome, error) { return run.original.run(r) })
	switch {
	case err != nil:
		return err
	case baseline.failed:
		return fmt.Errorf("%s fails without a mutant:\n%s", command, baseline.output)
	case failure.timedOut && failure.took < 2*baseline.took:
		// On a busy machine, a rig that is close to its limit times out without any bug.
		return fmt.Errorf("%s timed out, but takes %v even without a mutant", command, baseline.took)
	}
	return nil
}

// check returns an error unless a mutant either was caught or has a reason to survive.
func (s *suite) check(name string, v verdict) error {
	caught, excused := len(v) > 0, s.survivors[name] != ""
	switch {
	case !caught && !excused:
		return errors.New("survived: write a test that catches it, or record why none can")
	case caught && excused:
		return errors.New("was caught: remove it from the suite's survivors")
	}
	return nil
}
