package mutants

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const root = "../.." // of the repository

// TestSuitesFitTheSource finds, without compiling, what a move or a rename has left behind.
func TestSuitesFitTheSource(t *testing.T) {
	for i, s := range suites {
		t.Run(s.name, func(t *testing.T) {
			assert.True(t, findSuite(s.name) == &suites[i], "two suites have this name")
			checkMutants(t, &s)
			for _, r := range s.rigs {
				checkRig(t, r)
			}
		})
	}
}

func checkMutants(t *testing.T, s *suite) {
	t.Helper()
	names := map[string]bool{}
	for _, m := range s.mutants {
		assert.False(t, names[m.Name], "two mutants are called %s", m.Name)
		names[m.Name] = true

		if _, err := m.plant(root); err != nil {
			t.Error(err)
		}
		if !slices.ContainsFunc(s.rigs, func(r rig) bool { return r.runsOn(&m) }) {
			t.Errorf("%s: no rig runs on %s", m.Name, m.File)
		}
	}

	for name, reason := range s.survivors {
		assert.True(t, names[name], "the survivor %s is not a mutant of this suite", name)
		assert.NotEmpty(t, reason, "the survivor %s needs a reason", name)
	}
}

func checkRig(t *testing.T, r rig) {
	t.Helper()
	for _, prefix := range r.below {
		if found, _ := filepath.Glob(filepath.Join(root, prefix) + "*"); len(found) == 0 {
			t.Errorf("rig %s: no path begins with %s", r.name, prefix)
		}
	}

	// Subtests are known only at run time, so the runner checks the rest of the pattern.
	pattern, _, _ := strings.Cut(r.run, "/")
	alternatives := []string{pattern}
	if !strings.Contains(pattern, "(") {
		alternatives = strings.Split(pattern, "|")
	}
	tests := testsOf(t, r.pkg)
	for _, r.run = range alternatives {
		if !slices.ContainsFunc(tests, r.includes) {
			t.Errorf("rig %s: %s has no test that matches %q", r.name, r.pkg, r.run)
		}
	}
}

// testsOf returns the names of a package's tests.
func testsOf(t *testing.T, pkg string) (names []string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, pkg, "*_test.go"))
	require.NoError(t, err)

	function := regexp.MustCompile(`\nfunc (Test\w*)\(\w+ \*testing\.T\)`)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, match := range function.FindAllSubmatch(text, -1) {
			names = append(names, string(match[1]))
		}
	}
	return names
}

func TestKnownBugsArePlantedOrAccountedFor(t *testing.T) {
	for _, c := range []struct {
		suite, letter string
		last          int
	}{{"raft", "R", 16}, {"region", "S", 16}, {"scheduler", "P", 8}} {
		s := findSuite(c.suite)
		bugs := map[string]bool{}
		for _, m := range s.mutants {
			bug, _, _ := strings.Cut(m.Name, "-")
			bugs[bug] = true
		}
		for _, e := range s.elsewhere {
			bugs[e.Name] = true
		}

		for i := 1; i <= c.last; i++ {
			if bug := c.letter + strconv.Itoa(i); !bugs[bug] {
				t.Errorf("%s is neither planted nor accounted for", bug)
			}
		}
	}
}

func TestSuitesOfTheProofExist(t *testing.T) {
	for _, match := range regexp.MustCompile(`SUITE=([a-z-]+)`).FindAllStringSubmatch(readProof(t), -1) {
		assert.NotNil(t, findSuite(match[1]), "no suite is called %s", match[1])
	}
}

func TestPlantRefusesWhatIsNotThere(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "a.go"), []byte("x\nx\ny\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, old := range []string{"x\n", "z"} {
		if _, err := (&Mutant{Name: "m", File: "a.go", Old: old}).plant(dir); err == nil {
			t.Errorf("%q was planted", old)
		}
	}
	got, err := (&Mutant{Name: "m", File: "a.go", Old: "y", New: "w"}).plant(dir)
	if err != nil || got != "x\nx\nw\n" {
		t.Errorf("%q, %v", got, err)
	}
}
