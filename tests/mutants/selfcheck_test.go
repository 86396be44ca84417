package mutants

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"
)

var tinyModule = fstest.MapFS{
	"go.mod": {Data: []byte("module tiny\n")},
	"p/p.go": {Data: []byte("package p\nconst tested, untested = 1, 2\n")},
	"p/p_test.go": {Data: []byte(`package p
		import "testing"
		func TestValue(t *testing.T) { if tested != 1 { t.Fail() } }
		func TestBroken(t *testing.T) { t.Fail() }`)},
}

func TestOnlyAFailureThatTheMutantCausesCounts(t *testing.T) {
	if testing.Short() {
		t.Skip("runs the compiler")
	}
	original := &build{repository: t.TempDir(), dir: t.TempDir()}
	require.NoError(t, os.CopyFS(original.repository, tinyModule))

	for _, c := range []struct {
		name, values, run string
		full              bool
		caught            int
		err               string
	}{
		{name: "first rig", values: "0, 2", run: "Value", caught: 1},
		{name: "every rig", values: "0, 2", run: "Value", full: true, caught: 2},
		{name: "survivor", values: "1, 0", run: "Value"},
		{name: "broken mutant", values: "1, x", run: "Value", err: "does not compile"},
		{name: "broken rig", values: "0, 2", run: "Broken", err: "fails without a mutant"},
	} {
		t.Run(c.name, func(t *testing.T) {
			rigs := []rig{{name: "a", pkg: "./p", run: c.run}, {name: "b", pkg: "./p", run: c.run}}
			run := &runner{original: original, rigs: rigs, full: c.full, logf: t.Logf}
			v, err := run.judge(&Mutant{Name: "m", File: "p/p.go", Old: "1, 2", New: c.values})

			require.Len(t, v, c.caught)
			if c.err == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.err)
			}
		})
	}

	_, err := original.run(rig{pkg: "./p", run: "Renamed"})
	require.ErrorContains(t, err, "no test that matches")

	run, r := &runner{original: original}, rig{pkg: "./p", run: "Value"}
	require.NoError(t, run.confirm(r, outcome{timedOut: true, took: time.Hour}))
	require.ErrorContains(t, run.confirm(r, outcome{timedOut: true, took: 1}), "even without a mutant")
}

func TestASurvivorNeedsAReason(t *testing.T) {
	s := &suite{survivors: map[string]string{"equivalent": "the caller checks it too"}}
	caught := verdict{"unit": time.Second}
	require.NoError(t, s.check("bug", caught))
	require.ErrorContains(t, s.check("bug", verdict{}), "survived")
	require.NoError(t, s.check("equivalent", verdict{}))
	require.ErrorContains(t, s.check("equivalent", caught), "remove it")
}

func TestOwnPackageAndNamedTestsComeFirst(t *testing.T) {
	other, own := rig{pkg: "./a", run: "."}, rig{pkg: "./b", run: ".", skipTests: "Slow"}
	proof := "| `b TestOne`, `b TestSlow`, `c TestTwo` | `m` |\n| `b TestThree` | `m-2` |\n"
	named := own
	named.run = "^(TestOne)$"

	got := cheapestFirst([]rig{other, own}, &Mutant{Name: "m", File: "b/b.go"}, proof)
	require.Equal(t, []rig{named, own, other}, got)
}

func TestChooseRejectsAnUnknownName(t *testing.T) {
	items, name := []string{"a", "b", "c"}, func(s string) string { return s }
	for list, want := range map[string][]string{"": items, "c,a": {"a", "c"}, "a,misspelled": nil} {
		got, err := choose(items, list, name)
		require.Equal(t, want, got)
		require.Equal(t, want == nil, err != nil)
	}
}

func TestVerdictsAreKept(t *testing.T) {
	file := filepath.Join(t.TempDir(), "verdicts")
	open := func(full bool) *verdicts {
		v, err := readVerdicts(file, full)
		require.NoError(t, err)
		return v
	}
	s := &suite{mutants: []Mutant{{Name: "caught"}, {Name: "alive"}, {Name: "broken"}}}

	require.NoError(t, open(false).put("caught", verdict{"unit": time.Second}))
	require.NoError(t, open(true).put("alive", verdict{}))
	require.NoError(t, open(true).put("broken", verdict{"unit": time.Second}))
	require.NoError(t, open(false).put("broken", nil))

	require.Contains(t, s.summary(open(false)), "Caught: 1. Survived: 1. Without a verdict: 1.")
	require.Nil(t, open(true).get("caught"), "a full table needs the other rigs too")
}
