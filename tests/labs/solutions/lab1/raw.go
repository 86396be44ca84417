package lab1

import (
	"bytes"
	"math"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/region"
	suite "github.com/flotillakv/flotilla/tests/labs/suites/lab1"
)

// Get returns the value of a key in the family engine.Raw, and reports whether the key exists.
// A snapshot shows the whole engine, so Get itself rejects a key outside the region.
//
//lab:gap 1.2
func (s *Store) Get(ref region.Ref, key []byte) (value []byte, found bool, err error) {
	view, err := s.Snapshot(ref)
	if err != nil {
		return nil, false, err
	}
	defer view.Close()
	if err := s.checkKey(key); err != nil {
		return nil, false, err
	}
	return view.Get(engine.Raw, key)
}

// Put sets the value of a key in the family engine.Raw.
//
//lab:gap 1.2
func (s *Store) Put(ref region.Ref, key, value []byte) error {
	var batch engine.Batch
	batch.Put(engine.Raw, key, value)
	return s.Write(ref, &batch)
}

// Delete removes a key, which need not exist.
//
//lab:gap 1.2
func (s *Store) Delete(ref region.Ref, key []byte) error {
	var batch engine.Batch
	batch.Delete(engine.Raw, key)
	return s.Write(ref, &batch)
}

// Scan returns the region's first limit pairs in [start, end); none if limit is 0. It rejects a
// start outside the region. If end is empty or beyond the region, it stops at the region's end.
//
// Read the comments of engine.Iterator: they say how long a key and a value stay valid, and how
// an iteration reports a failure.
//
//lab:gap 1.3
func (s *Store) Scan(ref region.Ref, start, end []byte, limit int) ([]suite.Pair, error) {
	view, err := s.Snapshot(ref)
	if err != nil {
		return nil, err
	}
	defer view.Close()
	if err := s.checkKey(start); err != nil {
		return nil, err
	}
	if last := s.region.EndKey; len(last) > 0 && (len(end) == 0 || bytes.Compare(end, last) > 0) {
		end = last
	}
	it := view.Iterator(engine.Raw, engine.IterOptions{Lower: start, Upper: end})
	defer it.Close()
	var pairs []suite.Pair
	for ok := it.First(); ok && len(pairs) < limit; ok = it.Next() {
		value, err := it.Value()
		if err != nil {
			return nil, err
		}
		pairs = append(pairs, suite.Pair{Key: bytes.Clone(it.Key()), Value: bytes.Clone(value)})
	}
	return pairs, it.Err()
}

// DeleteRange removes the keys in [start, end). It rejects a start outside the region, and an end
// that region.ContainsEnd does not accept. In this lab, the keys of a range fit into one batch.
//
//lab:gap 1.3
func (s *Store) DeleteRange(ref region.Ref, start, end []byte) error {
	pairs, err := s.Scan(ref, start, end, math.MaxInt)
	if err != nil {
		return err
	}
	if !region.ContainsEnd(s.region, end) {
		return &region.KeyNotInRegion{Key: end, Region: s.region}
	}
	var batch engine.Batch
	for _, pair := range pairs {
		batch.Delete(engine.Raw, pair.Key)
	}
	return s.Write(ref, &batch)
}

// CompareAndSwap sets the value of a key if it is now previous, and reports whether it did. A nil
// previous means that the key must not exist; an empty one is the empty value. Of two concurrent
// calls that expect the same value and change it, only one succeeds.
//
//lab:gap 1.4
func (s *Store) CompareAndSwap(ref region.Ref, key, previous, value []byte) (swapped bool, err error) {
	s.swaps.Lock()
	defer s.swaps.Unlock()
	current, found, err := s.Get(ref, key)
	if err != nil {
		return false, err
	}
	if found != (previous != nil) || !bytes.Equal(current, previous) {
		return false, nil
	}
	err = s.Put(ref, key, value)
	return err == nil, err
}
