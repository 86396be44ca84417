package main

import (
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites"
)

func TestThePartsAreThoseOfTheSuitesAndTheFirstPage(t *testing.T) {
	page, err := os.ReadFile(path.Join(root, texts, "README.md"))
	require.NoError(t, err)

	graded := map[string]bool{}
	for _, lab := range suites.All {
		for _, step := range lab.Steps {
			part, _, _ := strings.Cut(step.ID, ".")
			graded[part] = true
		}
	}
	assert.Equal(t, slices.Sorted(maps.Keys(graded)), parts)
	for _, part := range parts {
		assert.Equal(t, 1, strings.Count(string(page), "\n| ["+part+"](lab"+part+".md) |"), "the recommended order has part %s once", part)
	}
}

func TestSolutionListsParts(t *testing.T) {
	for value, want := range map[string][]string{"": nil, "reference": nil, "solutions": nil, "9B, lab9a,9a": {"9a", "9b"}, "7": {"7"}} {
		got, err := solvedParts(value)
		require.NoError(t, err)
		assert.Equal(t, want, got, value)
	}
	for value, want := range map[string]string{
		"9":            "the parts are 0 1 2a",
		"9a,":          "is unknown",
		"9a.1":         "is unknown",
		"9a,solutions": "is unknown",
		"5,9c":         "9c builds on the solution of 9b: use SOLUTION=5,9a,9b,9c",
	} {
		_, err := solvedParts(value)
		assert.ErrorContains(t, err, want)
	}
}

// Each function that a student gets is given, or is a gap with nothing but its panic.
func TestADefaultStarterHasNoSolvedCode(t *testing.T) {
	in, err := read(os.DirFS(root))
	require.NoError(t, err)
	out, err := derive(in, "")
	require.NoError(t, err)
	assert.Contains(t, string(out["Makefile"]), "\nSOLVED ?=\n")

	for name, code := range in {
		own, ok := strings.CutPrefix(name, labs+"solutions/")
		if !ok || !strings.HasPrefix(own, "lab") || strings.HasSuffix(own, "_test.go") || out[own] == nil {
			continue
		}
		_, source, err := parseSolution(name, code)
		require.NoError(t, err)
		source = slices.DeleteFunc(source, func(d declaration) bool { return d.verb != "given" && d.verb != "gap" })
		file, got, err := parseSolution(own, out[own])
		require.NoError(t, err)
		require.Len(t, got, len(source), "%s has helpers of the solution", own)

		for i, d := range got {
			if source[i].verb == "gap" {
				body := out[own][d.hole.Pos()-file.FileStart : d.hole.End()-file.FileStart]
				assert.Regexp(t, `^\{\n\t(panic\("|// )`+judge.GapPanic+`.*\n\}$`, string(body), own)
			}
		}
	}
}

func TestOnlyTheChosenPartsAreSolved(t *testing.T) {
	out := derived(t, root, "9a,9b")
	assert.Contains(t, string(out["Makefile"]), "\nSOLVED ?= 9a,9b\n")
	for _, name := range []string{"peer", "propose", "apply", "log_gc", "snapshot"} {
		assert.NotContains(t, string(out["lab9/"+name+".go"]), judge.GapPanic)
	}
	assert.Contains(t, string(out["lab9/apply.go"]), "func (s *Store) writeDurably", "a helper that only 9b uses")
	assert.Contains(t, string(out["lab9/peer.go"]), "return raft.New(cfg, s)", "the student may have no Raft")

	members := string(out["lab9/members.go"])
	assert.Regexp(t, `// TODO 9c.1: write checkEpoch.*\n\treturn nil\n`, members)
	assert.Contains(t, members, `panic("TODO 9c.1: write Store.applyChange")`)
	assert.NotContains(t, members, "func removes", "a helper of 9c")

	for name, data := range derived(t, root, "") {
		if path.Dir(name) != "lab9" && name != "Makefile" {
			assert.Equal(t, string(data), string(out[name]), name)
		}
	}
}
