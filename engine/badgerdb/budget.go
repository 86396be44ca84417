package badgerdb

import "time"

// budget is the disk space that the value files may use.
type budget struct{ live, garbage int64 }

// budgetOf allows garbage of 1.5 times the live bytes, limited by the free disk space,
// but never less than least.
func budgetOf(used map[uint32]int64, least, free int64) (b budget) {
	for _, bytes := range used {
		b.live += bytes
	}
	b.garbage = max(min(b.live+b.live/2, free), least)
	return b
}

// shorten scales a pause by the total size of the files: unchanged within the budget,
// and zero when the garbage exceeds it by two thirds. With fixed pauses, writers would
// outrun the collector.
func (b budget) shorten(pause time.Duration, bytes int64) time.Duration {
	if b == (budget{}) { // the usage is not known yet
		return pause
	}
	excess := float64(bytes-b.live-b.garbage) / float64(b.garbage)
	return time.Duration(float64(pause) * min(max(1-1.5*excess, 0), 1))
}
