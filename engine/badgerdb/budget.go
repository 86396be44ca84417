package badgerdb

import "time"

// budget is what the value files may take.
type budget struct{ live, garbage int64 }

// budgetOf allows half as much garbage again as there is in use, or as much as the disk has room,
// and always a least amount.
func budgetOf(used map[uint32]int64, least, free int64) (b budget) {
	for _, bytes := range used {
		b.live += bytes
	}
	b.garbage = max(min(b.live+b.live/2, free), least)
	return b
}

// shorten returns what is left of a pause while the files take so many bytes: all of it within the
// budget, and nothing when the garbage exceeds that by two thirds. With fixed pauses, writers
// would outrun the collector.
func (b budget) shorten(pause time.Duration, bytes int64) time.Duration {
	if b == (budget{}) { // the usage is not known yet
		return pause
	}
	excess := float64(bytes-b.live-b.garbage) / float64(b.garbage)
	return time.Duration(float64(pause) * min(max(1-1.5*excess, 0), 1))
}
