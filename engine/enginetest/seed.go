package enginetest

import (
	"flag"
	"math/rand/v2"
	"testing"
)

var seedFlag = flag.Uint64("engine.seed", 0, "seed of random engine tests; 0 draws one")

// Seed returns the test's random seed and logs it. The flag -engine.seed sets it.
func Seed(t testing.TB) uint64 {
	seed := *seedFlag
	if seed == 0 {
		seed = rand.Uint64()
	}
	t.Logf("-engine.seed=%d", seed)
	return seed
}
