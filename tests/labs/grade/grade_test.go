package main

import (
	"context"
	"encoding/json"
	"encoding/xml"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/labs/grade/testdata/suite"
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites"
)

var course = []judge.Outline{suite.Lab0.Outline(), suite.Lab1.Outline()}

type graded struct {
	report
	code       int
	table, dir string
}

func gradeWith(t *testing.T, args ...string) (g graded) {
	t.Helper()
	g.dir = t.TempDir()
	var out strings.Builder
	code, err := run(t.Context(), course, append([]string{"-dir", "testdata", "-results", g.dir}, args...), &out)
	require.NoError(t, err)
	g.code, g.table = code, out.String()
	require.NoError(t, json.Unmarshal(read(t, g.dir, jsonFile), &g.report))
	return g
}

func read(t *testing.T, path ...string) []byte {
	data, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return data
}

func submit(t *testing.T, files map[string]string) (dir string) {
	dir = filepath.Join(t.TempDir(), "a student")
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return dir
}

func TestEachMistakeCostsOneStep(t *testing.T) {
	g := gradeWith(t)
	assert.Equal(t, exitFailed, g.code)
	assert.Equal(t, [2]int{2, 18}, [2]int{g.Earned, g.Points})
	for i, want := range []struct {
		verdict judge.Verdict
		reason  string
	}{
		{judge.Passed, "^$"},
		{judge.Failed, "^got 77$"},
		{judge.TooSlow, "^no answer$"},
		{judge.Unwritten, `^TODO 0b.1: write Solve\n  in lab0.Solve at lab0/lab0.go:16$`},
		{judge.Failed, `background\n  in lab0.Solve.func1 at lab0/lab0.go:18`},
		{judge.Failed, "look for os.Exit"},
		{judge.Failed, `stack overflow\n  in lab0.Solve at lab0/lab0.go`},
		{judge.Failed, `nil map\n  in lab0.Solve at lab0/lab0.go:26$`},
		{broken, "undefined: missing"},
	} {
		s := g.Steps[i]
		assert.Equal(t, want.verdict, s.Verdict, s.ID)
		assert.Regexp(t, want.reason, s.Reason, s.ID)
		if s.Verdict != judge.Passed && s.Verdict != broken {
			assert.Equal(t, "make lab"+s.ID+" SEED=3 VERBOSE=1", s.Replay)
			assert.Equal(t, 2, s.Runs, s.ID)
		}
	}
	assert.Contains(t, g.table, "  | asking for 3\ngot 77\n")
	assert.Contains(t, g.table, "make lab0a.2 SEED=3 TIMELINE=1")
	assert.NotContains(t, g.table, "\x1b")
	assert.Contains(t, string(read(t, g.Steps[1].StoryFile)), "asking for 3\ngot 77")

	var junit junitSuites
	require.NoError(t, xml.Unmarshal(read(t, g.dir, junitFile), &junit))
	require.Len(t, junit.Suites, 2)
	assert.Equal(t, [2]int{8, 7}, [2]int{junit.Suites[0].Tests, junit.Suites[0].Failures})
	assert.Equal(t, "0a.1 returns <the> seed", junit.Suites[0].Cases[0].Name)
}

func TestSeedsChooseTheRuns(t *testing.T) {
	for _, c := range []struct {
		args       string
		code, runs int
	}{
		{"-seed 4 0a.2", exitPassed, 1},
		{"-seed 3 0a.2", exitFailed, 0},
		{"-first 4 0a.2", exitPassed, 5},
		{"-runs 2 0a.2", exitPassed, 2},
		{"0a.3", exitTooSlow, 2},
	} {
		g := gradeWith(t, strings.Fields(c.args)...)
		assert.Equal(t, [2]int{c.code, c.runs}, [2]int{g.code, g.Steps[0].Runs}, c.args)
	}
}

func TestASubmissionIsGradedWithOurTests(t *testing.T) {
	dir := submit(t, map[string]string{
		"Lab1/mine.go":      "\ufeffpackage lab1\r\nimport q \"" + product + "quantity\"\r\nfunc Solve(_ string, seed uint64) uint64 { return uint64(q.Size(seed)) }\r\n",
		"Lab1/._mine.go":    "\x00",
		"Lab1/lab1_test.go": "package lab1\nfunc TestSteps() {}\n",
	})
	g := gradeWith(t, "-submission", dir, "0a.1", "1")
	assert.Equal(t, "there is no Go file in lab0/", g.Steps[0].Reason)
	assert.Equal(t, judge.Passed, g.Steps[1].Verdict, g.table)
	assert.Contains(t, g.table, "note: lab1 calls the product's own solution (quantity.Size)")

	g = gradeWith(t, "-submission", dir, "-strict", "1")
	assert.Equal(t, borrowed, g.Steps[0].Verdict)
	assert.Equal(t, [2]int{exitFailed, 0}, [2]int{g.code, g.Earned})

	g = gradeWith(t, "-submission", submit(t, map[string]string{"lab1/wide.go": "\xff\xfep\x00a\x00"}), "1")
	assert.Contains(t, g.Steps[0].Reason, "save it as UTF-8")
}

func TestAKeptLabKeepsTheFilesThatTheSubmissionLacks(t *testing.T) {
	g := gradeWith(t, "-submission", submit(t, map[string]string{"lab1/mine.go": "package lab1"}), "-keep", "lab1", "1")
	assert.Equal(t, gradeWith(t, "1").Steps[0].Verdict, g.Steps[0].Verdict, g.table)
}

func TestALabBorrowsThroughOneThatItNeeds(t *testing.T) {
	dir := submit(t, map[string]string{"lab0/a.go": "package lab0", "lab1/a.go": "package lab1\nimport . \"" + product + "quantity\"\nvar _ Size"})
	linked := t.TempDir()
	for _, lab := range []string{"lab0", "lab1"} {
		require.NoError(t, os.Symlink(filepath.Join(dir, lab), filepath.Join(linked, lab)))
	}
	files, err := labFiles(linked)
	require.NoError(t, err)
	lab, s := course[0], &sources{files: files}
	assert.Empty(t, s.borrows(lab))
	lab.Needs = []string{"lab1"}
	assert.Equal(t, []string{"quantity.Size"}, s.borrows(lab))
}

func TestNoOldGradeStandsForARunThatGaveNone(t *testing.T) {
	ungraded := func(ctx context.Context, message string, args ...string) {
		results := submit(t, map[string]string{jsonFile: "{}"})
		code, err := run(ctx, course, append([]string{"-dir", "testdata", "-results", results}, args...), new(strings.Builder))
		assert.ErrorContains(t, err, message)
		assert.Equal(t, exitUngraded, code)
		assert.NoFileExists(t, filepath.Join(results, jsonFile))
	}
	ungraded(t.Context(), "has no directory such as lab0", "-submission", t.TempDir())
	ungraded(t.Context(), `-submission is ""`, "-submission=")
	ungraded(t.Context(), "begin at 1", "-runs=0")
	ungraded(t.Context(), `invalid value "abc"`, "-seed=abc")
	ungraded(t.Context(), "names no lab", "lab9")
	ungraded(t.Context(), `"0c" is no part`, "-solved=0a,0c")
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	ungraded(interrupted, "interrupted")
	t.Setenv("GO", filepath.Join(t.TempDir(), "go"))
	ungraded(t.Context(), "check Go and its modules")
}

func TestAReplayLeavesTheGradeAlone(t *testing.T) {
	results := submit(t, map[string]string{jsonFile: "{}"})
	var out strings.Builder
	code, err := run(t.Context(), course, []string{"-dir", "testdata", "-submission", "testdata", "-results", results, "-seed=3", "-verbose", "0a.2"}, &out)
	require.NoError(t, err)
	assert.Equal(t, exitFailed, code)
	assert.Regexp(t, "(?s)asking for 3.*replay: make lab0a.2 SEED=3 VERBOSE=1 SUBMISSION='testdata'", out.String())
	assert.Equal(t, "{}", string(read(t, results, jsonFile)))
}

func TestNamesChooseSteps(t *testing.T) {
	for name, want := range map[string]string{"lab0A": "0a.1 0a.2 0a.3", "0b.2": "0b.2", "lab1": "1.1", "project1": "1.1"} {
		labs, err := choose(course, []string{name})
		require.NoError(t, err)
		var ids []string
		for _, s := range newReport(labs).Steps {
			ids = append(ids, s.ID)
		}
		assert.Equal(t, want, strings.Join(ids, " "))
	}
	for _, name := range []string{"lab", "lab0c", "lab0a.9", "project9", "project9-full", "lab1-full"} {
		_, err := choose(course, []string{name})
		assert.ErrorContains(t, err, "the steps are 0a.1 0a.2")
	}
	for project, parts := range projects {
		_, err := choose(suites.All, strings.Fields(parts))
		assert.NoError(t, err, project)
	}
}

func TestTargetsKeepTheirPoints(t *testing.T) {
	for names, want := range map[string]int{
		"lab0 lab1 lab2 lab3 lab4 lab5 lab6 lab7 lab8": 100, "project1 project2 project3 project4": 91, "lab2e lab6b lab9": 50,
	} {
		labs, err := choose(suites.All, strings.Fields(names))
		require.NoError(t, err)
		r := newReport(labs)
		r.sum()
		assert.Equal(t, want, r.Points, names)
	}
	var out strings.Builder
	noteFurtherParts(&out, []string{"lab1", "project2b"})
	assert.Equal(t, "note: the topic of project2b goes on in make lab9a\nnote: make project2b-full grades the whole project\n", out.String())
}

func TestAFullProjectIncludesTheStore(t *testing.T) {
	for name, same := range map[string]string{
		"project1-full":   "lab1",
		"project2aa-full": "lab2a",
		"project2b-full":  "lab3a lab9a",
		"project2c-full":  "lab2d lab9b",
		"project2-full":   "project2a-full project2b-full project2c-full",
		"project3a-full":  "lab2e lab3b",
		"project3b-full":  "lab3b lab3c lab9c lab9d",
		"project3-full":   "project3a-full project3b-full project3c-full",
		"project4b-full":  "lab6 lab6b",
		"project4-full":   "project4a-full project4b-full project4c-full",
	} {
		got, err := choose(suites.All, []string{name})
		require.NoError(t, err)
		want, err := choose(suites.All, strings.Fields(same))
		require.NoError(t, err)
		assert.Equal(t, want, got, name)
	}
}

func TestASolvedPartRunsButCountsNoPoints(t *testing.T) {
	g := gradeWith(t, "-solved", "0a", "0a.1", "0b.1")
	assert.Equal(t, judge.Passed, g.Steps[0].Verdict)
	assert.Equal(t, [2]bool{true, false}, [2]bool{g.Steps[0].HandedOut, g.Steps[1].HandedOut})
	assert.Equal(t, [2]int{0, 2}, [2]int{g.Earned, g.Points})
	assert.Contains(t, g.table, "(handed out solved)")
}
