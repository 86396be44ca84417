package mutants

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// selection holds names of mutants, and whether a suite has had each. An empty one selects all.
type selection map[string]bool

func newSelection(names string) selection {
	s := selection{}
	for name := range strings.FieldsSeq(strings.ReplaceAll(names, ",", " ")) {
		s[name] = false
	}
	return s
}

// among returns the selected mutants of one suite. A make target may run several suites.
func (s selection) among(suite []Mutant) (chosen []Mutant) {
	if len(s) == 0 {
		return suite
	}
	for _, m := range suite {
		if _, named := s[m.Name]; named {
			chosen, s[m.Name] = append(chosen, m), true
		}
	}
	return chosen
}

// unknown returns the names that no suite has had.
func (s selection) unknown() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s)), func(name string) bool { return s[name] })
}

func TestASelectionSpansSuites(t *testing.T) {
	s := newSelection("misspelled," + WatchCommand[0].Name)
	require.Empty(t, s.among(Feed))
	require.Equal(t, WatchCommand[:1], s.among(WatchCommand))
	require.Equal(t, []string{"misspelled"}, s.unknown())
	require.Equal(t, Feed, newSelection("").among(Feed))
}
