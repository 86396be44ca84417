package pebbledb

import (
	"bytes"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/flotillakv/flotilla/internal/base"
)

// span is the stored keys in [lower, upper).
type span struct{ lower, upper []byte }

func (s span) overlaps(o span) bool {
	return bytes.Compare(s.lower, o.upper) < 0 && bytes.Compare(o.lower, s.upper) < 0
}

// table is what the choice of a compaction needs to know about a table.
type table struct {
	span
	oldest, newest pebble.SeqNum
	fileBytes      uint64 // what a compaction rewrites
	rowBytes       uint64 // of keys and values, including those in value files
	rows           uint64 // including tombstones
	tombstones     uint64
	denseBytes     uint64 // of the blocks that consist mostly of tombstones
	coveredBytes   uint64 // of deeper tables, under this one's range tombstones
	moved          bool   // it left level 0 unchanged, and coveredBytes omits the rows that were there
	cut            bool   // a part was cut out, and its file is still whole
	measured       bool   // pebble reads the counts in the background
}

func tableOf(info *pebble.SSTableInfo) table {
	stats := &info.TableStats
	t := table{
		span:   span{info.Smallest.UserKey, info.Largest.UserKey},
		oldest: info.SmallestSeqNum, newest: info.LargestSeqNum,
		fileBytes: info.Size, rowBytes: stats.RawKeySize + stats.RawValueSize,
		rows: stats.NumEntries, tombstones: stats.NumDeletions,
		denseBytes:   uint64(stats.TombstoneDenseBlocksRatio * float64(info.Size)),
		coveredBytes: stats.RangeDeletionsBytesEstimate,
		cut:          info.Virtual,
		measured:     stats.NumEntries > 0 || stats.CompressionType != nil,
	}
	if !info.Largest.IsExclusiveSentinel() {
		t.upper = base.NextKey(t.upper)
	}
	return t
}

// levels are the tables of the database, level by level.
type levels [][]table

// lastLevel is the number of pebble's deepest level.
const lastLevel = 6

// within returns the tables that overlap s.
func (ls levels) within(s span) (tables []table) {
	for _, level := range ls {
		for i := range level {
			if level[i].overlaps(s) {
				tables = append(tables, level[i])
			}
		}
	}
	return tables
}

// newestOf returns the highest sequence number in the tables.
func newestOf(tables []table) (seq pebble.SeqNum) {
	for _, t := range tables {
		seq = max(seq, t.newest)
	}
	return seq
}

// These constants weigh what a compaction gains against the bytes that it rewrites.
const (
	// tombstoneBytes is the gain from removing a tombstone, beside the space of its row: scans no
	// longer step over both.
	tombstoneBytes = 256

	// leastGain is the smallest gain that starts a compaction. Any range deletion counts as much.
	leastGain = 1 << 20

	// rewritesPerGain is how many bytes may be rewritten at once for each byte that is gained.
	// Each oneMoreRewrite that deletions have waited allows one more.
	rewritesPerGain = 4
	oneMoreRewrite  = 10 * time.Second

	// gatheredBytes of neighbouring tombstones, a few thousand, slow a scan down noticeably. They
	// are compacted whatever that costs.
	gatheredBytes = 128 << 10
)

// gainOfPoints estimates the gain from compacting point tombstones into tables. Their rows' sizes
// are unknown, so it assumes those of the table with the longest rows.
func gainOfPoints(points uint64, tables []table) uint64 {
	var all, longest uint64
	for _, t := range tables {
		all, longest = all+t.rowBytes, max(longest, t.rowBytes/max(t.rows, 1))
	}
	return min(all, points*longest) + points*tombstoneBytes
}

// gainOf estimates the gain from compacting the deletions that lie in s.
func (ls levels) gainOf(d *deleted, s span) uint64 {
	tables := ls.within(s)
	if d.ranges == 0 {
		return gainOfPoints(d.points, tables)
	}
	gain := leastGain + d.points*tombstoneBytes
	for _, t := range tables {
		gain += t.rowBytes
	}
	return gain
}

// due reports whether deletions with this gain are worth a compaction of level 0, which also
// rewrites the next level that has tables.
func (ls levels) due(gain uint64, waited time.Duration) bool {
	var cost uint64
	for level, tables := range ls {
		for _, t := range tables {
			cost += t.fileBytes
		}
		if level > 0 && len(tables) > 0 {
			break
		}
	}
	return gain >= leastGain && gain*(rewritesPerGain+uint64(waited/oneMoreRewrite)) >= cost
}

// worthCompacting reports whether the tombstones of a table should move down a level now. All of
// those in level 0 do, because due has judged them, and so do those that pebble has moved from there.
// Pebble itself rewrites a table of the last level if a tenth of it is deleted.
func (ls levels) worthCompacting(level int, t table) bool {
	switch {
	case t.tombstones == 0 || level == lastLevel:
		return false
	case level == 0 || t.moved || t.denseBytes >= gatheredBytes:
		return true
	}
	below := ls[level+1:].within(t.span)
	var fileBytes, rowBytes uint64
	for _, b := range below {
		fileBytes, rowBytes = fileBytes+b.fileBytes, rowBytes+b.rowBytes
	}
	covered := t.coveredBytes * max(1, rowBytes/max(fileBytes, 1)) // with its value files
	return (gainOfPoints(t.tombstones, below)+covered)*rewritesPerGain >= t.fileBytes+fileBytes
}
