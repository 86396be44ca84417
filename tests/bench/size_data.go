package main

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
)

const (
	largePrefix = "/registry/large/"
	smallValue  = 100 // bytes
)

// A dataset describes numbered keys, whose values follow from their numbers and their stamps.
type dataset struct {
	keys  int
	small bool
}

func (d dataset) key(i int) string { return objectKey(largePrefix, i) }

func (d dataset) valueSize(i int) int {
	if d.small {
		return smallValue
	}
	return objectSize(i)
}

func (d dataset) value(i int, stamp int64) []byte { return objectText(i, d.valueSize(i), stamp) }

// bytes returns the size of all keys and values.
func (d dataset) bytes() int64 {
	total := int64(d.keys) * int64(len(d.key(0)))
	for i := range d.keys {
		total += int64(d.valueSize(i))
	}
	return total
}

// page returns how many keys a list asks for at once. Every page counts the keys that follow it, so
// small pages of ten million keys would measure little else.
func (d dataset) page() int {
	if d.small {
		return 100_000
	}
	return 10_000
}

// stampOf returns 0 for a value without a stamp.
func stampOf(value []byte) int64 {
	stamp, _ := strconv.ParseInt(string(value[:min(len(value), stampDigits)]), 10, 64)
	return stamp
}

// contents is what one cluster must hold: the last acknowledged version of each key.
type contents struct {
	dataset
	versions []version
	written  atomic.Int64 // bytes of the keys and values of all acknowledged writes
}

// A version belongs to the caller that has set busy, so updates never conflict.
type version struct {
	busy     atomic.Bool
	stamp    int64 // unknownStamp after a write with an unknown outcome
	revision int64 // only in etcd's API
}

const unknownStamp = 0

// matches reports whether a stored value has the stamp of the version.
func (v *version) matches(value []byte) bool {
	return v.stamp == unknownStamp || v.stamp == stampOf(value)
}

func newContents(d dataset) *contents {
	return &contents{dataset: d, versions: make([]version, d.keys)}
}

// takeRandom returns a key that nobody else is updating. The caller clears busy when it is done.
func (c *contents) takeRandom() (i int, v *version) {
	for {
		i = rand.N(c.keys)
		if v = &c.versions[i]; v.busy.CompareAndSwap(false, true) {
			return i, v
		}
	}
}

// clone returns what a copy of the cluster must hold. No write may be in progress.
func (c *contents) clone() *contents {
	copied := newContents(c.dataset)
	for i := range c.versions {
		copied.versions[i].stamp = c.versions[i].stamp
	}
	return copied
}

// verify checks the pair that a list has returned at position i. No write may be in progress.
func (c *contents) verify(i int, key, value []byte) error {
	switch {
	case i >= c.keys:
		return fmt.Errorf("%s follows the last key", key)
	case string(key) != c.key(i):
		return fmt.Errorf("%s is in the place of %s", key, c.key(i))
	case !c.versions[i].matches(value):
		return fmt.Errorf("%s has the stamp %d, and its last write had %d", key, stampOf(value), c.versions[i].stamp)
	case !bytes.Equal(value, c.value(i, stampOf(value))):
		return fmt.Errorf("%s has a value that was never written", key)
	}
	return nil
}
