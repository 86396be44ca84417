package ci

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const root = "../.."

// coveredBy has the campaigns outside both runs, each with a part that includes its checks.
var coveredBy = map[string]string{
	"race-core":     "race",
	"balance-short": "balance",
	"keyspaces":     "many-keyspaces",
	"compat-core":   "compat",
}

type part struct {
	names               []string
	topic, run, minutes string
}

func readFile(t *testing.T, name string) string {
	text, err := os.ReadFile(root + "/" + name)
	require.NoError(t, err)
	return string(text)
}

// readParts returns the rows of the table by each of their names.
func readParts(t *testing.T) map[string]part {
	parts := map[string]part{}
	topic := ""
	for line := range strings.Lines(strings.ReplaceAll(readFile(t, ".ci/parts"), "\\\n", "")) {
		fields := strings.Fields(line)
		if strings.HasPrefix(line, "##@ ") {
			topic = fields[1]
		}
		if len(fields) == 0 || strings.HasPrefix(line, "#") {
			continue
		}

		require.Greater(t, len(fields), 4, "a row has five columns: %s", line)
		p := part{strings.Split(fields[0], ","), topic, fields[1], fields[2]}
		for _, name := range p.names {
			require.NotContains(t, parts, name, "two parts have this name")
			parts[name] = p
		}
	}
	return parts
}

func TestEveryCheckBelongsToARun(t *testing.T) {
	parts := readParts(t)
	for name, p := range parts {
		assert.Regexp(t, `^(-|[1-9][0-9]*)$`, p.minutes, "the minutes of %s", name)
		if p.topic == "benchmarks" || p.topic == "pictures" {
			assert.Equal(t, "-", p.run, "%s checks nothing, and so belongs to no run", name)
			continue
		}

		if larger, ok := coveredBy[name]; ok {
			p = parts[larger]
		}
		assert.Contains(t, []string{"core", "release"}, p.run, "the run of %s", name)
	}
}

func TestEveryPartOfTheReleaseRunFitsIntoAnHour(t *testing.T) {
	for name, p := range readParts(t) {
		if p.run == "release" {
			minutes, err := strconv.Atoi(p.minutes)
			require.NoError(t, err, "%s needs its expected minutes", name)
			assert.LessOrEqual(t, minutes, 60, "divide %s by seeds", name)
		}
	}
}

func TestMakeHasFewTargets(t *testing.T) {
	rules := regexp.MustCompile(`(?m)^(?:##@ (\w+)|([a-z][a-z0-9 -]*):(?:[^=]|$)|include (\S+))`)
	var targets []string
	topic := ""
	for _, m := range rules.FindAllStringSubmatch(readFile(t, "Makefile"), -1) {
		switch {
		case m[1] != "":
			topic = m[1]
		case m[3] != "":
			assert.Equal(t, "tests/labs/labs.mk", m[3], "the targets of an included file would not be counted")
		case topic != "course":
			targets = append(targets, strings.Fields(m[2])...)
		}
	}
	targets = slices.Compact(slices.Sorted(slices.Values(targets)))

	require.Contains(t, targets, "build")
	assert.LessOrEqual(t, len(targets), 40, "add a row to .ci/parts instead of a target: %v", targets)
}

func TestNamedCampaignsExist(t *testing.T) {
	mentions, err := exec.Command("git", "-C", root, "grep", "-oIE", `make (campaign|bench) NAME=[a-z0-9-]+`,
		"--", ":!CHANGELOG.md").Output()
	if err != nil {
		t.Skipf("git cannot search the source: %v", err)
	}

	parts := readParts(t)
	for mention := range strings.Lines(string(mentions)) {
		command, name, _ := strings.Cut(strings.TrimSpace(mention), " NAME=")
		if strings.HasSuffix(command, "bench") && parts["bench-"+name].names != nil {
			continue
		}
		assert.NotNil(t, parts[name].names, "%s NAME=%s: .ci/parts has no such row", command, name)
	}
}

func TestMakeLeadsToTheTable(t *testing.T) {
	if _, err := exec.LookPath("make"); err != nil {
		t.Skip("this machine has no make")
	}

	for _, c := range []struct {
		arguments string
		fails     bool
		says      string
	}{
		{"campaign NAME=backup SEED=7", false, "CI_SEED=7 .ci/run campaign 'backup'"},
		{"campaign NAME=standby FLAGS=-plant", false, "'standby' -plant"},
		{"campaign NAME=standby STANDBY_FLAGS=-plant", false, "'standby' -plant"},
		{"bench NAME=backup", false, "'bench-backup'"},
		{"bench NAME=bench-etcd", false, "'bench-etcd'"},
		{"bench NAME=figures", false, "'figures'"},
		{"bench BENCH_FLAGS=-x", false, "./tests/bench -flotilla bin/flotilla -x"},
		{"backup", true, "run make campaign NAME=backup"},
		{"bench-etcd", true, "run make bench NAME=etcd"},
	} {
		cmd := exec.Command("make", append([]string{"-n", "-C", root}, strings.Fields(c.arguments)...)...)
		cmd.Env = append(cmd.Environ(), "MAKEFLAGS=")
		output, err := cmd.CombinedOutput()
		assert.Equal(t, c.fails, err != nil, "make %s: %s", c.arguments, output)
		assert.Contains(t, strings.Join(strings.Fields(string(output)), " "), c.says)
	}
}
