package machine

import (
	"iter"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// RowsBackward is like Rows, but begins with the last key.
func (v View) RowsBackward(r *metapb.Region) iter.Seq[engine.Op] {
	return func(yield func(engine.Op) bool) {
		visit := func(row engine.Op) bool { return region.Contains(r, row.Key) && yield(row) }
		switch {
		case v.rows == nil:
		case len(r.EndKey) == 0:
			v.rows.Descend(visit)
		default: // no column family is 0, so this skips the rows of the end key
			v.rows.DescendLessOrEqual(engine.Op{Key: r.EndKey}, visit)
		}
	}
}
