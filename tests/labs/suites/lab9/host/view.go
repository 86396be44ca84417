package host

import (
	"bytes"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// snapshot implements backend.Snapshot with the response to a read.
type snapshot struct{ read machine.Response }

func (s snapshot) Region() *metapb.Region { return s.read.Region }
func (s snapshot) Term() uint64           { return s.read.Term }
func (s snapshot) Floor() uint64          { return 0 } // no version is ever collected
func (s snapshot) Close()                 {}

func (s snapshot) Get(cf engine.CF, key []byte) (value []byte, found bool, err error) {
	it := iterator{view: s.read.View, cf: cf}
	found = it.find(key, after(key))
	return bytes.Clone(it.row.Value), found, nil
}

func (s snapshot) Iterator(cf engine.CF, o engine.IterOptions) engine.Iterator {
	return &iterator{view: s.read.View, cf: cf, lower: bytes.Clone(o.Lower), upper: bytes.Clone(o.Upper), reverse: o.Reverse}
}

// iterator implements engine.Iterator. Each move is a new search in the view.
type iterator struct {
	view         machine.View
	cf           engine.CF
	lower, upper []byte
	reverse      bool
	row          engine.Op // the zero Op at the end
}

func (it *iterator) Key() []byte            { return it.row.Key }
func (it *iterator) Value() ([]byte, error) { return it.row.Value, nil }
func (it *iterator) ValueLen() (int, error) { return len(it.row.Value), nil }
func (it *iterator) Err() error             { return nil }
func (it *iterator) Close() error           { return nil }
func (it *iterator) First() bool            { return it.find(it.lower, it.upper) }

func (it *iterator) SetBounds(lower, upper []byte) {
	it.lower, it.upper, it.row = bytes.Clone(lower), bytes.Clone(upper), engine.Op{}
}

func (it *iterator) Seek(key []byte) bool {
	switch {
	case !it.reverse && bytes.Compare(key, it.lower) > 0:
		return it.find(key, it.upper)
	case it.reverse && (len(it.upper) == 0 || bytes.Compare(key, it.upper) < 0):
		return it.find(it.lower, after(key))
	}
	return it.First()
}

func (it *iterator) Next() bool {
	if it.reverse {
		return len(it.row.Key) > 0 && it.find(it.lower, it.row.Key)
	}
	return it.row.CF == it.cf && it.find(after(it.row.Key), it.upper)
}

// find moves to the first row of [lower, upper) in the iterator's direction.
func (it *iterator) find(lower, upper []byte) bool {
	rows := it.view.Rows
	if it.reverse {
		rows = it.view.RowsBackward
	}
	for it.row = range rows(&metapb.Region{StartKey: lower, EndKey: upper}) {
		if it.row.CF == it.cf {
			return true
		}
	}
	it.row = engine.Op{}
	return false
}

// after returns the lowest key above key.
func after(key []byte) []byte { return append(slices.Clip(key), 0) }
