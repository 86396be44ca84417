//go:build mutants

package mutants

import "testing"

// TestFeedMutants plants the bugs of the change feed. Every mutant must be seen.
func TestFeedMutants(t *testing.T) {
	s := &suite{"the change feed", "feed-mutants", "feed.go", Feed, nil, []rig{
		{name: "unit", pkg: "./internal/feed", run: ".", args: brief},
		{name: "sim", pkg: "./tests/sim", run: "TestWatches$", args: []string{"-last=150", "-shrink=1"}, long: []string{"-last=1000", "-shrink=1"}},
	}}
	if survivors := s.run(t); survivors > 0 && *with == "" {
		t.Errorf("%d mutants are not seen", survivors)
	}
}
