package badgerdb

import "time"

// budget is the disk space that the value files may use.
type budget struct{ live, garbage int64 }

// tolerance is how much garbage the value files may hold.
type tolerance struct {
	least   int64 // is always allowed
	perLive float64
}

// tolerance returns what is allowed at present. Writers gain most from collecting late. But a round
// reads all tables, so it must free a good part of their size unless the disk is nearly full.
func (e *Engine) tolerance() tolerance {
	busy := 4 * e.opts.MemtableBytes
	switch {
	case e.pressure.tight.Load():
		return tolerance{least: e.opts.MemtableBytes / 8, perLive: 0.125}
	case e.isQuiet():
		return tolerance{least: min(max(e.opts.MemtableBytes/2, e.pressure.tables.Load()/4), busy), perLive: 0.5}
	default:
		return tolerance{least: busy, perLive: 1.5}
	}
}

// budget allows garbage in proportion to the live bytes, limited by the free disk space, but never
// less than least.
func (t tolerance) budget(used map[uint32]int64, free int64) (b budget) {
	for _, bytes := range used {
		b.live += bytes
	}
	b.garbage = max(min(int64(float64(b.live)*t.perLive), free), t.least)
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
