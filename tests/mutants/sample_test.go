package mutants

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// plantSample judges the mutants that -sample and -seed choose from all suites.
func plantSample(t *testing.T) {
	require.Positive(t, *sample, "-sample")
	require.Empty(t, *only+*onlyRigs+*out+*keep, "-only, -rigs, -out and -keep need a single suite")

	t.Logf("seed %d", *seed)
	for name, mutants := range drawSample(*sample, *seed) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			plantAll(t, findSuite(name), mutants)
		})
	}
}

// drawSample returns n mutants, by the names of their suites. It leaves out the known survivors,
// which would run every rig to its end.
func drawSample(n int, seed uint64) map[string][]Mutant {
	type candidate struct {
		suite  string
		mutant Mutant
	}
	var all []candidate
	for _, s := range suites {
		for _, m := range s.mutants {
			if s.survivors[m.Name] == "" {
				all = append(all, candidate{s.name, m})
			}
		}
	}

	drawn := map[string][]Mutant{}
	for _, i := range rand.New(rand.NewPCG(seed, 0)).Perm(len(all))[:min(n, len(all))] {
		drawn[all[i].suite] = append(drawn[all[i].suite], all[i].mutant)
	}
	return drawn
}

func TestSampleFollowsItsSeed(t *testing.T) {
	drawn, count := drawSample(8, 1), 0
	for name, mutants := range drawn {
		require.Subset(t, findSuite(name).mutants, mutants)
		count += len(mutants)
	}

	require.Equal(t, 8, count)
	require.Equal(t, drawn, drawSample(8, 1))
	require.NotEqual(t, drawn, drawSample(8, 2))
	require.Len(t, drawSample(1_000_000, 1), len(suites))
}
