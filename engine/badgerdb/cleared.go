package badgerdb

import (
	"bytes"
	"slices"
	"sync"

	"github.com/flotillakv/flotilla/engine"
)

// cleared remembers the latest calls of DeleteRange. A damaged replica is removed with such calls,
// but its blocks stay in the tables. They hold no row that is still needed, so they must neither
// stop the store nor fail the checks of the next replica. Unlike an emptied range, a cleared one
// does not shrink with later puts. The ranges are lost at a restart.
type cleared struct {
	mu     sync.Mutex
	ranges []clearedRange
}

// clearedRange has lost all rows that were written up to a sequence number.
type clearedRange struct {
	engine.Range
	upTo uint64
}

const mostCleared = 256

func (c *cleared) add(cf engine.CF, from, to []byte, upTo uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// A replica is deleted in steps that all begin at its first key.
	ranges := slices.DeleteFunc(c.ranges, func(r clearedRange) bool {
		return r.CF == cf && bytes.Equal(r.From, from) && (len(to) == 0 || len(r.To) > 0 && bytes.Compare(r.To, to) <= 0)
	})
	added := clearedRange{engine.Range{CF: cf, From: bytes.Clone(from), To: bytes.Clone(to)}, upTo}
	c.ranges = append(ranges[max(0, len(ranges)+1-mostCleared):], added)
}

// holds reports whether one range has lost its rows up to a version, and contains all stored keys.
func (c *cleared) holds(keys [][]byte, version uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.ranges, func(r clearedRange) bool {
		outside := func(key []byte) bool { return engine.CF(key[0]) != r.CF || !r.Contains(key[1:]) }
		return version <= r.upTo && !slices.ContainsFunc(keys, outside)
	})
}
