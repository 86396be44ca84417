//go:build linux

package standby

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/tests/process"
)

var (
	campaign  = flag.Bool("campaign", false, "run the tests that start clusters")
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	seeds     = flag.Uint64("seeds", 1, "the number of seeds")
	plant     = flag.Bool("plant", false, "run the campaign with each planted bug")
	earlier   = flag.String("earlier", "", "binary of release "+earlierRelease+"; built from the repository's history if not given")
)

func TestMain(m *testing.M) {
	if os.Getenv(goBankVariable) != "" {
		log.Fatal(runGoBank(context.Background()))
	}
	m.Run()
}

func requireCampaign(t *testing.T) {
	if !*campaign {
		t.Skip("run make campaign NAME=standby")
	}
}

// currentBinary returns the binary of this checkout.
func currentBinary(t *testing.T) string {
	binary := os.Getenv(process.BinaryVariable)
	require.NotEmpty(t, binary, "set %s, or run the test through make", process.BinaryVariable)
	return binary
}

// eachSeed runs a story with a new pair of clusters for each seed.
func eachSeed(t *testing.T, story func(*pair)) {
	requireCampaign(t)
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { story(startPair(t, seed)) })
	}
}
