package health

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFaultsExtendACopyOfTheSentence(t *testing.T) {
	for want, original := range map[string]Sentence{
		"not well: first; 3 stores up; last": {Healthy: true, clauses: append(make([]string, 0, 4), "3 stores up")},
		"waiting for stores; last; first":    {waiting: true, clauses: []string{"waiting for stores"}},
	} {
		before := original.String()
		s, other := original, original
		s.AddFault("last")
		other.AddFault("other")
		s.AddFaultFirst("first")

		require.False(t, s.Healthy)
		require.Equal(t, want, s.String())
		require.Equal(t, before, original.String())
	}
}
