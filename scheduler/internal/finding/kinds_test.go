package finding

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

func readFromRoot(t *testing.T, name string) string {
	text, err := os.ReadFile("../../../" + name)
	require.NoError(t, err)
	return string(text)
}

func TestTheWorstKindsComeFirst(t *testing.T) {
	order := []string{admin.SeverityCritical, admin.SeverityWarning, admin.SeverityInfo}
	require.True(t, slices.IsSortedFunc(Kinds, func(a, b *Kind) int { return slices.Index(order, a.Severity) - slices.Index(order, b.Severity) }))
}

// The manual has a section for each code, below the heading of its severity.
func TestTheManualHasASectionForEveryKind(t *testing.T) {
	heading := regexp.MustCompile(`^### ([a-z-]+)\n`)
	var listed, want []string
	severity := ""
	for line := range strings.Lines(readFromRoot(t, manual)) {
		if title, is := strings.CutPrefix(line, "## "); is {
			severity = strings.ToLower(strings.TrimSpace(title))
		}
		if m := heading.FindStringSubmatch(line); m != nil {
			listed = append(listed, m[1]+" "+severity)
		}
	}

	for _, k := range Kinds {
		want = append(want, k.Code+" "+k.Severity)
	}
	require.Equal(t, want, listed)
}

// tests/alerts fires the alerts. This test needs no Prometheus.
func TestEveryWarningHasAnAlertWithItsLink(t *testing.T) {
	rules := strings.Split(readFromRoot(t, "deploy/prometheus/alerts.yml"), "- alert:")
	for _, k := range Kinds {
		i := slices.IndexFunc(rules, func(rule string) bool { return strings.Contains(rule, `{code="`+k.Code+`"}`) })
		if assert.Equal(t, k.Severity != admin.SeverityInfo, i >= 0, k.Code) && i >= 0 {
			assert.Contains(t, rules[i], "severity: "+k.Severity+"\n")
			assert.Contains(t, rules[i], "/blob/main/"+k.Manual+"\n")
		}
	}
}
