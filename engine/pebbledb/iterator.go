package pebbledb

import (
	"github.com/cockroachdb/pebble/v2"

	"github.com/flotillakv/flotilla/engine"
)

type iterator struct {
	engine *Engine
	cf     engine.CF
	it     *pebble.Iterator
	opts   engine.IterOptions
	pace   engine.Pace
	buf    []byte // the key sought, or new bounds
	err    error
}

// Iterator implements engine.Snapshot.
func (s *snapshot) Iterator(cf engine.CF, o engine.IterOptions) engine.Iterator {
	if err := s.check(cf); err != nil {
		return engine.BrokenIterator(err)
	}
	it := &iterator{engine: s.engine, cf: cf, opts: o, pace: engine.PaceOf(o)}
	lower, upper := it.stored(o.Lower, o.Upper)
	var err error
	if it.it, err = s.view.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper}); err != nil {
		return engine.BrokenIterator(s.engine.failRead(cf, err))
	}
	return it
}

// SetBounds implements engine.Iterator.
func (it *iterator) SetBounds(lower, upper []byte) {
	it.it.SetBounds(it.stored(lower, upper))
}

// stored returns bounds as pebble takes them, in it.buf. pebble copies them.
func (it *iterator) stored(lower, upper []byte) (from, to []byte) {
	from, to = appendBounds(it.buf[:0], it.cf, lower, upper)
	it.buf = from
	if string(from) >= string(to) {
		to = from // pebble wants them in order
	}
	return from, to
}

func (it *iterator) First() bool {
	if it.opts.Reverse {
		return it.check(it.it.Last())
	}
	return it.check(it.it.First())
}

func (it *iterator) Seek(key []byte) bool {
	it.buf = appendKey(it.buf[:0], it.cf, key)
	if it.opts.Reverse {
		it.buf = append(it.buf, 0) // the next possible key, so that key itself counts
		return it.check(it.it.SeekLT(it.buf))
	}
	return it.check(it.it.SeekGE(it.buf))
}

func (it *iterator) Next() bool {
	switch {
	case it.err != nil || !it.it.Valid():
		return false
	case it.opts.Reverse:
		return it.check(it.it.Prev())
	default:
		return it.check(it.it.Next())
	}
}

// check notes why an iteration ended. pebble skips deleted rows without calling Stop,
// but fast, and compacts them away soon.
func (it *iterator) check(valid bool) bool {
	if valid {
		it.err = it.pace.Step()
		return it.err == nil
	}
	if err := it.it.Error(); err != nil {
		it.err = it.engine.failRead(it.cf, err)
	}
	return false
}

func (it *iterator) Key() []byte {
	if it.it == nil || !it.it.Valid() {
		return nil
	}
	return it.it.Key()[1:]
}

func (it *iterator) Value() ([]byte, error) {
	if it.opts.KeyOnly || !it.it.Valid() {
		return nil, it.err
	}
	value, err := it.it.ValueAndErr()
	if err != nil {
		it.err = it.engine.failRead(it.cf, err)
		return nil, it.err
	}
	return value, nil
}

func (it *iterator) ValueLen() (int, error) {
	if it.opts.KeyOnly || !it.it.Valid() {
		return 0, it.err
	}
	value := it.it.LazyValue()
	return value.Len(), nil
}

func (it *iterator) Err() error { return it.err }

func (it *iterator) Close() error {
	if it.it == nil {
		return nil
	}
	err := it.it.Close() // a failure of the iteration comes once more
	it.it = nil
	if err != nil && it.err == nil {
		it.err = it.engine.failRead(it.cf, err)
		return it.err
	}
	return nil
}
