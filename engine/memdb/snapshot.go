package memdb

import (
	"bytes"
	"sync/atomic"

	"github.com/flotillakv/flotilla/engine"
)

type snapshot struct {
	engine *Engine
	trees  *trees
	closed atomic.Bool
}

func (s *snapshot) Get(cf engine.CF, key []byte) ([]byte, bool, error) {
	if err := s.check(cf); err != nil {
		return nil, false, err
	}
	it, found := s.trees[cf].Get(item{key: key})
	if !found {
		return nil, false, nil
	}
	return append([]byte{}, it.value...), true, nil
}

func (s *snapshot) Iterator(cf engine.CF, o engine.IterOptions) engine.Iterator {
	if err := s.check(cf); err != nil {
		return engine.BrokenIterator(err)
	}
	return &iterator{tree: s.trees[cf], opts: o, pace: engine.PaceOf(o)}
}

func (s *snapshot) check(cf engine.CF) error {
	switch {
	case s.closed.Load():
		return engine.ErrClosed
	case !cf.Valid():
		return engine.ErrUnknownCF
	}
	return nil
}

func (s *snapshot) Close() {
	if s.closed.Swap(true) {
		return
	}
	s.engine.mu.Lock()
	defer s.engine.mu.Unlock()
	s.engine.open--
}

// An iterator takes its first items in a small handful, the following in larger
// ones: a short look-up stays cheap, a long scan descends the tree seldom.
const (
	firstHandful = 4
	mostHandful  = 128
)

type iterator struct {
	tree *tree
	opts engine.IterOptions
	pace engine.Pace
	err  error

	items   []item // fetched and not yet passed; items[0] is the current one
	size    int    // of the next handful
	drained bool   // the tree has nothing after items
}

// place is where a handful begins.
type place struct {
	key   []byte
	where relation
}

type relation uint8

const (
	end   relation = iota // of the family: the one a scan in this direction starts from
	at                    // at key, or the next one if there is none
	after                 // after key
)

// SetBounds implements engine.Iterator.
func (it *iterator) SetBounds(lower, upper []byte) {
	it.opts.Lower, it.opts.Upper, it.items = bytes.Clone(lower), bytes.Clone(upper), nil
}

func (it *iterator) First() bool {
	switch {
	case !it.opts.Reverse:
		return it.start(place{it.opts.Lower, at})
	case len(it.opts.Upper) > 0:
		return it.start(place{it.opts.Upper, after})
	default:
		return it.start(place{where: end})
	}
}

func (it *iterator) Seek(key []byte) bool {
	if it.opts.Reverse {
		if len(it.opts.Upper) > 0 && bytes.Compare(key, it.opts.Upper) >= 0 {
			return it.First()
		}
	} else if bytes.Compare(key, it.opts.Lower) < 0 {
		return it.First()
	}
	return it.start(place{key, at})
}

func (it *iterator) Next() bool {
	if len(it.items) == 0 {
		return false
	}
	if it.err = it.pace.Step(); it.err != nil {
		it.items = nil
		return false
	}
	if len(it.items) > 1 || it.drained {
		it.items = it.items[1:]
		return len(it.items) > 0
	}
	return it.fetch(place{it.items[0].key, after})
}

func (it *iterator) start(p place) bool {
	it.size = firstHandful
	return it.fetch(p)
}

// fetch replaces items by the handful at p.
func (it *iterator) fetch(p place) bool {
	items := make([]item, 0, it.size)
	collect := func(i item) bool {
		if p.where == after && bytes.Equal(i.key, p.key) {
			return true
		}
		if !it.inBounds(i.key) {
			return false
		}
		items = append(items, i)
		return len(items) < it.size
	}
	switch {
	case !it.opts.Reverse:
		it.tree.AscendGreaterOrEqual(item{key: p.key}, collect)
	case p.where == end:
		it.tree.Descend(collect)
	default:
		it.tree.DescendLessOrEqual(item{key: p.key}, collect)
	}
	it.items, it.drained = items, len(items) < it.size
	it.size = min(it.size*4, mostHandful)
	return len(items) > 0
}

func (it *iterator) inBounds(key []byte) bool {
	if it.opts.Reverse {
		return bytes.Compare(key, it.opts.Lower) >= 0
	}
	return len(it.opts.Upper) == 0 || bytes.Compare(key, it.opts.Upper) < 0
}

func (it *iterator) Key() []byte {
	if len(it.items) == 0 {
		return nil
	}
	return it.items[0].key
}

func (it *iterator) Value() ([]byte, error) {
	if len(it.items) == 0 || it.opts.KeyOnly {
		return nil, nil
	}
	return it.items[0].value, nil
}

func (it *iterator) ValueLen() (int, error) {
	value, err := it.Value()
	return len(value), err
}

func (it *iterator) Err() error { return it.err }

func (it *iterator) Close() error {
	it.items = nil
	return nil
}
