//go:build linux

package standby

import (
	"flag"
	"fmt"
	"testing"
)

var (
	campaign  = flag.Bool("campaign", false, "run the tests that start clusters")
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	seeds     = flag.Uint64("seeds", 1, "the number of seeds")
	plant     = flag.Bool("plant", false, "run the campaign with each planted bug")
)

// eachSeed runs a story with a new pair of clusters for each seed.
func eachSeed(t *testing.T, story func(*pair)) {
	if !*campaign {
		t.Skip("run make standby")
	}
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { story(startPair(t, seed)) })
	}
}
