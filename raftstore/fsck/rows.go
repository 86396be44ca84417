package fsck

import (
	"bytes"
	"fmt"

	"github.com/flotillakv/flotilla/engine"
)

// checkRows reads every row, inside the regions and between them.
func (c *checker) checkRows() {
	if c.Engine == nil {
		return
	}
	view := c.Engine.Snapshot()
	defer view.Close()
	var at []byte // everything before it was read
	for _, f := range c.byStart() {
		if bytes.Compare(at, f.covers.StartKey) < 0 {
			c.readStrays(view, at, f.covers.StartKey)
		}
		c.readRows(view, f)
		if at = f.covers.EndKey; len(at) == 0 {
			return
		}
	}
	c.readStrays(view, at, nil)
}

func (c *checker) readRows(view engine.Snapshot, f *found) {
	where := fmt.Sprintf("region %d", f.ID)
	for _, cf := range engine.CFs {
		if cf == engine.Local {
			continue
		}
		c.guard(where, func() {
			s := c.read(view, cf, f.covers.StartKey, f.covers.EndKey)
			f.Rows, f.Bytes = f.Rows+s.rows, f.Bytes+s.bytes
			if s.damaged > 0 {
				c.report.Damaged(Finding{Region: f.ID, Where: where + ", family " + cf.String(),
					What: fmt.Sprintf("%d of %d rows cannot be read: %v", s.damaged, s.rows, s.first), Do: doReplace})
			}
			if s.ended != nil {
				c.report.Damaged(Finding{Region: f.ID, Where: where + ", family " + cf.String(),
					What: fmt.Sprintf("the scan failed after %d rows: %v", s.rows, s.ended), Do: doReplace})
			}
		})
	}
}

// readStrays reports rows in a range that no region of this store covers.
func (c *checker) readStrays(view engine.Snapshot, from, to []byte) {
	for _, cf := range engine.CFs {
		if cf == engine.Local {
			continue
		}
		c.guard("engine", func() {
			if s := c.read(view, cf, from, to); s.rows > 0 {
				c.report.Damaged(Finding{Where: "engine, family " + cf.String(),
					What: fmt.Sprintf("%d rows between %s and %s belong to no region of this store", s.rows, bound(from, "-∞"), bound(to, "+∞")),
					Do:   "no request reads these rows now, but a region that moves here would see them; " + doReplace})
			}
		})
	}
}

// scan is the result of reading a range.
type scan struct {
	rows, bytes uint64
	damaged     uint64
	first       error // of the first damaged row
	ended       error // why the scan ended early
}

func (c *checker) read(view engine.Snapshot, cf engine.CF, from, to []byte) (s scan) {
	it := view.Iterator(cf, engine.IterOptions{Lower: from, Upper: to})
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		s.rows++
		s.bytes += uint64(len(it.Key()))
		value, err := it.Value()
		if err != nil {
			if s.damaged++; s.first == nil {
				s.first = err
			}
			continue
		}
		s.bytes += uint64(len(value))
	}
	if err := it.Err(); err != nil && s.damaged == 0 {
		s.ended = err
	}
	c.report.Rows, c.report.Bytes = c.report.Rows+s.rows, c.report.Bytes+s.bytes
	return s
}
