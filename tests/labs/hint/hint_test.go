package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/labs/suites"
)

var sample = fstest.MapFS{
	"lab1.md":  {},
	"lab2a.md": {Data: []byte("\ufeff## 2a.1\r\n\r\n1. Ask\r\n   1. why.\r\n2. Tell.\r\n\r\n## 2a.10\r\n1. Other.\r\n## 2a.11\r\n## ")},
}

func TestHintsComeInStages(t *testing.T) {
	const first = "Hint 1 of 2 for step 2a.1:\n   Ask\n   1. why.\n\n"
	const all = first + "Hint 2 of 2 for step 2a.1:\n   Tell.\n\nThat was the last hint. To see what your code does: make lab2a.1 TIMELINE=1\n"
	for level, want := range map[string]string{"1": first + "For the next hint: make hint STEP=2a.1 LEVEL=2\n", "2": all, "9": all} {
		var out strings.Builder
		require.NoError(t, run(sample, "Lab2A.1", level, &out))
		assert.Equal(t, want, out.String())
	}
}

func TestBadInputIsExplained(t *testing.T) {
	for _, c := range []struct{ step, level, want string }{
		{"", "1", "make hint STEP=2a.1"},
		{"2a", "1", "the steps are 2a.1 2a.10"},
		{"2a.11", "1", "names no step with hints"},
		{"2a.1", "0", `LEVEL is "0"`},
		{"2a.1", "two", `LEVEL is "two"`},
	} {
		assert.ErrorContains(t, run(sample, c.step, c.level, t.Output()), c.want)
	}
	assert.ErrorContains(t, run(fstest.MapFS{}, "2a.1", "1", t.Output()), "missing or empty")
}

func TestEveryStepHasTwoHints(t *testing.T) {
	var lacking []string
	for _, lab := range suites.All {
		for _, step := range lab.Steps {
			if hints, err := hintsFor(os.DirFS("../hints"), step.ID); err != nil || len(hints) < 2 {
				lacking = append(lacking, step.ID)
			}
		}
	}
	assert.Empty(t, lacking, "these steps need at least two hints in tests/labs/hints")
}
