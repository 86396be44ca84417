package finding

import (
	"fmt"
	"os"
	"path"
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

// The manual has each code in the section of its severity, with the link of its findings.
// TestLinksResolve in tests/layout follows these links and their anchors.
func TestTheManualListsEveryKindWithItsLink(t *testing.T) {
	row := regexp.MustCompile("^\\| \\[`([a-z-]+)`\\]\\((.*?)\\) ")
	var listed, want []string
	section := ""
	for line := range strings.Lines(readFromRoot(t, manual+"findings.md")) {
		if title, is := strings.CutPrefix(line, "## "); is {
			section = strings.ToLower(strings.TrimSpace(title))
		}
		if m := row.FindStringSubmatch(line); m != nil {
			listed = append(listed, fmt.Sprint(m[1], " ", section, " ", path.Join(manual, m[2])))
		}
	}
	for _, k := range Kinds {
		want = append(want, fmt.Sprint(k.Code, " ", k.Severity, " ", k.Manual))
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
