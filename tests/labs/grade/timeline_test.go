package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOneRunIsDrawn(t *testing.T) {
	for _, c := range []struct{ args, step, page string }{
		{"-verbose 0a", "0a.2", `asking for 3.*got 77`},
		{"-seed=4 0a", "0a.3", `asking for 4.*has passed`},
		{"0b.1 0b.2", "0b.2", `asking for 3.*printed</b> panic: in the \\x1b\[2J background.*fails here`},
		{"0b.3 1", "0b.3", `asking for 3.*look for os.Exit`},
	} {
		results := submit(t, map[string]string{jsonFile: "{}"})
		var out strings.Builder
		_, err := run(t.Context(), course, append([]string{"-dir", "testdata", "-results", results, "-timeline"}, strings.Fields(c.args)...), &out)
		require.NoError(t, err)

		file := filepath.Join(results, "timeline-"+c.step+".html")
		assert.Contains(t, out.String(), file)
		assert.NotContains(t, out.String(), `"Kind"`)
		assert.Regexp(t, "(?s)"+c.page, string(read(t, file)))
		assert.Equal(t, 1, strings.Count(string(read(t, file)), "asking for"), c.args)
		assert.Equal(t, "{}", string(read(t, results, jsonFile)))
		files, err := os.ReadDir(results)
		require.NoError(t, err)
		assert.Len(t, files, 2)
	}
}

func TestAMistypedReplayKeepsTheLastGrade(t *testing.T) {
	for _, args := range []string{"-timeline=yes", "-seed=x -timeline=1", "-verbose="} {
		results := submit(t, map[string]string{jsonFile: "{}"})
		_, err := run(t.Context(), course, append([]string{"-results", results}, strings.Fields(args)...), new(strings.Builder))
		require.Error(t, err, args)
		assert.FileExists(t, filepath.Join(results, jsonFile), args)
	}
}

func TestALabThatDoesNotBuildHasNoTimeline(t *testing.T) {
	var out strings.Builder
	code, err := run(t.Context(), course, []string{"-dir", "testdata", "-results", t.TempDir(), "-timeline", "1"}, &out)
	require.NoError(t, err)
	assert.Equal(t, exitFailed, code)
	assert.Contains(t, out.String(), "there is no timeline")
}
