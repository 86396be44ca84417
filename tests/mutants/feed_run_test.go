//go:build mutants

package mutants

import "testing"

// TestFeedMutants plants the bugs of the change feed. Every mutant must be seen.
func TestFeedMutants(t *testing.T) {
	s := &suite{"the change feed", "feed-mutants", "feed.go", Feed, nil, []rig{
		{name: "unit", pkg: "./internal/feed", run: ".", args: brief},
		{name: "sim", pkg: "./tests/sim", run: "TestWatches$", args: []string{"-last=100", "-shrink=1"}, long: []string{"-last=1000", "-shrink=1"}},
		{name: "seed", pkg: "./tests/sim", run: "TestSeed$", args: []string{"-tenant=watches", "-seed=233"}},
		{name: "seed", pkg: "./tests/sim", run: "TestSeed$", args: []string{"-tenant=watches", "-seed=1504"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}
