package ci

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// result is what a run of the script has done.
type result struct {
	code     int
	output   string
	verdicts string // of the summary, as in "a=ok b=FAILED"
}

var summaryRow = regexp.MustCompile(`(?m)^(\S+) +(\S.*?) +\d+s, +\d+s of CPU$`)

// run runs a command line in a directory that has a copy of .ci with another table.
func run(t *testing.T, table, commandLine string) result {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir+"/.ci", os.DirFS(root+"/.ci")))
	require.NoError(t, os.WriteFile(dir+"/.ci/parts", []byte(table+"\n"), 0o644))
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("the script needs bash")
	}

	cmd := exec.CommandContext(t.Context(), "bash", "-c", commandLine)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "CI_SEED=", "CI_STRICT=", "CI_LIMIT=")
	output, err := cmd.CombinedOutput()
	require.NotNil(t, cmd.ProcessState, err)

	var verdicts []string
	_, summary, _ := strings.Cut(string(output), "=== summary")
	for _, row := range summaryRow.FindAllStringSubmatch(summary, -1) {
		verdicts = append(verdicts, row[1]+"="+row[2])
	}
	return result{cmd.ProcessState.ExitCode(), string(output), strings.Join(verdicts, " ")}
}

func TestRunsAndVerdicts(t *testing.T) {
	const (
		passing = "a core - memory true\nb,old release 30 - true && \\\n true\nc release 60 - true\n" +
			"d release 20 - true\ne - 5 - true"
		failing    = "a core - - false; true\nb core - - true"
		lacking    = "a core - no-such-program true\nb core - - true"
		incomplete = "a core - - echo 'x_test.go:1: UNTESTED: power cuts'"
		flags      = "a - - no-such-program printf '<%s>' $seed \"$@\"\nb - - - campaign a -x \"$@\"\nc - - - exit 3"
	)
	for _, c := range []struct {
		table, commandLine string
		code               int
		verdicts, says     string
	}{
		{passing, ".ci/run", 0, "a=ok", "all parts passed"},
		{passing, ".ci/run release", 0, "a=ok b=ok c=ok d=ok", ""},
		{passing, ".ci/run release 1", 0, "b=ok d=ok", ""},
		{passing, ".ci/run release 2", 0, "c=ok", ""},
		{passing, ".ci/run release list", 0, "", " 1: 50 minutes: b d\n 2: 60 minutes: c\n"},
		{passing, ".ci/run e old b a", 0, "a=ok b=ok e=ok", ""},

		{passing, ".ci/run a f", 2, "", `no part is called "f"`},
		{passing, ".ci/run ''", 2, "", "a b c"},
		{passing, ".ci/run release 3", 2, "", "from 1 to 2"},
		{passing, "CI_SEED=x .ci/run", 2, "", "must be a positive number"},
		{passing, "CI_LIMIT=x .ci/run", 2, "", "must be a positive number"},

		{flags, "CI_SEED=7 .ci/run campaign b -run 'x|y z'", 0, "", "<7><-x><-run><x|y z>"},
		{flags, ".ci/run campaign c", 3, "", ""},
		{flags, ".ci/run campaign c -x", 2, "", "c takes no flags"},
		{flags, ".ci/run campaign f", 2, "", `no part is called "f"`},
		{flags, ".ci/run campaign ''", 2, "", "name a campaign"},

		{failing, "CI_SEED=7 .ci/run", 1, "a=FAILED", "CI_SEED=7 .ci/run a"},
		{failing, ".ci/run release", 1, "a=FAILED b=ok", ""},

		{lacking, ".ci/run", 0, "a=SKIPPED b=ok", "did not run in full: a"},
		{lacking, "CI_STRICT=1 .ci/run", 1, "a=SKIPPED", "lacks: no-such-program"},
		{lacking, ".ci/run release", 1, "a=SKIPPED b=ok", ""},
		{incomplete, ".ci/run", 0, "a=INCOMPLETE", "did not run in full: a"},
		{incomplete, ".ci/run release", 1, "a=INCOMPLETE", ""},

		{"a core - - echo ok x [no tests to run]", ".ci/run", 1, "a=NO TESTS", ""},
		{"a core - - sleep 600\nb core - - true", "CI_LIMIT=1 .ci/run release", 1, "a=TIMED OUT", "FAILED: a."},
	} {
		r := run(t, c.table, c.commandLine)
		require.Equal(t, c.code, r.code, "%s\n%s", c.commandLine, r.output)
		require.Equal(t, c.verdicts, r.verdicts, "%s\n%s", c.commandLine, r.output)
		require.Contains(t, r.output, c.says, c.commandLine)
	}
}

func TestSeedIsNewAndCanBeRepeated(t *testing.T) {
	drawn := func(commandLine string) string {
		output := run(t, "a core - - echo ok $seed", commandLine).output
		match := regexp.MustCompile(`(?m)^ok (\d+)$`).FindStringSubmatch(output)
		require.NotNil(t, match, output)
		require.Contains(t, output, "seed "+match[1])
		return match[1]
	}

	seed := drawn(".ci/run")
	require.NotEqual(t, seed, drawn(".ci/run"))
	require.Equal(t, seed, drawn("CI_SEED="+seed+" .ci/run a"))
}

func TestSummaryShowsWhereATestWasWaiting(t *testing.T) {
	const stacks = `panic: test timed out after 20m0s

goroutine 7 [chan receive]:
testing.(*T).Parallel(0x1)
	testing/testing.go:1 +0x1
example.TestQueued(0x1)
	example/queued_test.go:3 +0x1
created by testing.(*T).Run in goroutine 1

goroutine 8 [select]:
example.create(0x1)
	example/create.go:42 +0x1
example.TestHung(0x1)
	example/hung_test.go:9 +0x1
created by testing.(*T).Run in goroutine 1
`
	t.Setenv("STACKS", stacks)
	output := run(t, `a core - - echo "$STACKS"; false`, ".ci/run").output

	_, summary, _ := strings.Cut(output, "=== summary")
	require.Contains(t, summary, "a test was waiting at:\n\texample/create.go:42\n\texample/hung_test.go:9\n")
	require.NotContains(t, summary, "queued_test.go")
}
