package ci

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const root = "../.."

// notInCI has the targets of tests/long.mk that no part calls, with the reasons.
var notInCI = map[string]string{
	"layout":           "make test runs the same tests",
	"console-pictures": "it checks nothing, and overwrites a committed picture",
	"timeline-picture": "it checks nothing, and overwrites a committed picture",
}

type part struct{ name, runs, command string }

func readParts(t *testing.T) (parts []part) {
	text, err := os.ReadFile(root + "/.ci/parts")
	require.NoError(t, err)

	for line := range strings.Lines(strings.ReplaceAll(string(text), "\\\n", "")) {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(line, "#") {
			continue
		}
		require.Greater(t, len(fields), 3, "a row has four columns: %s", line)
		parts = append(parts, part{fields[0], fields[1], strings.Join(fields[3:], " ")})
	}
	return parts
}

func TestEveryPartBelongsToARun(t *testing.T) {
	seen := map[string]bool{}
	for _, p := range readParts(t) {
		assert.False(t, seen[p.name], "two parts are called %s", p.name)
		seen[p.name] = true
		assert.Regexp(t, `^(core|all|[1-7](,[1-7])*(,all)?)$`, p.runs, p.name)
	}
}

func TestEveryCampaignIsInTheCoreOrInAShare(t *testing.T) {
	calls := regexp.MustCompile(`\bmake (?:\$\(pick 1 )?([a-z0-9 -]+)`)
	called := map[string]bool{}
	for _, p := range readParts(t) {
		for _, call := range calls.FindAllStringSubmatch(p.command, -1) {
			for target := range strings.FieldsSeq(call[1]) {
				called[target] = called[target] || p.runs != "all"
			}
		}
	}

	rules, err := os.ReadFile(root + "/tests/long.mk")
	require.NoError(t, err)
	targets := regexp.MustCompile(`(?m)^([a-z0-9-]+):.*## `).FindAllStringSubmatch(string(rules), -1)
	require.NotEmpty(t, targets)

	for _, target := range targets {
		if name := target[1]; !called[name] && notInCI[name] == "" {
			t.Errorf("nothing runs make %s regularly: add a short form to a share in .ci/parts", name)
		}
	}
}
