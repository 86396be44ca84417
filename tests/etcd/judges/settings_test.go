package judges

import (
	"flag"
	"math/rand/v2"
	"time"
)

var seed = flag.Uint64("seed", rand.Uint64(), "the seed for the choice of faults")

// patience limits each wait, and so only ends a hang.
const patience = 2 * time.Minute

// progressFlag, followed by a duration, sets how often a gateway notifies idle watches.
const progressFlag = "--set=etcd.watch-progress-notify-interval="
