package mvcc

import (
	"bytes"
	"cmp"

	"github.com/flotillakv/flotilla/engine"
)

// nearSteps is how many rows a cursor passes one by one before it seeks. A seek visits every
// table of the engine, and costs about ten steps.
const nearSteps = 16

// fewVersions is how many versions of a key a cursor passes before it asks whether a run of deleted
// keys follows.
const fewVersions = 3

// Cursor iterates over the keys of a range and finds each key's newest version as of a
// timestamp. Keys are encoded.
type Cursor struct {
	it     engine.Iterator
	reader *Reader // of the same rows, for a cursor that goes backward
	at     uint64
	back   bool
	valid  bool // the iterator is at a row
	found  bool // going forward, that row is the version that was returned last

	key     []byte
	version Version
	value   []byte // memory of version.Value, going backward
	newer   bool   // the key has a version after the timestamp
	err     error

	values longValues
	runs   runTracker
}

// NewCursor returns a cursor over [lower, upper). It must be closed before the view.
func NewCursor(view engine.Snapshot, lower, upper []byte, at uint64, back bool) *Cursor {
	c := &Cursor{at: min(at, frontTime-1), back: back, values: longValues{view: view, lower: lower, upper: upper}}
	o := engine.IterOptions{Lower: lower, Upper: upper, Reverse: back}
	c.it = view.Iterator(engine.Write, o)
	if back {
		c.reader = &Reader{view: view, lower: lower, upper: upper}
	}
	c.valid = c.it.First()
	return c
}

// Close releases the iterators. If it finds damage among the deleted keys, Err returns that.
func (c *Cursor) Close() error {
	c.endRun(minRunKeys) // also after a deadline has passed, so that the next attempt gets further
	c.reportRuns()

	err := cmp.Or(c.it.Close(), c.values.close())
	if c.reader != nil {
		if other := c.reader.Close(); err == nil {
			err = other
		}
	}
	return err
}

// Key returns the key that Next has found, and its version. Both are valid until the next
// call of Next.
func (c *Cursor) Key() ([]byte, Version) { return c.key, c.version }

// Next goes to the next key that has a version. It returns false at the end, or after an
// error.
func (c *Cursor) Next() bool {
	if c.found {
		c.leave()
	}
	for c.valid && c.err == nil {
		key, _, ok := splitVersion(c.it.Key())
		if !ok {
			c.err = corrupt(engine.Write, "a row's key of %d bytes is too short", len(c.it.Key()))
			return false
		}
		c.key, c.newer = append(c.key[:0], key...), false
		found := false
		if c.back {
			found = c.newestBackward()
		} else {
			found = c.newestForward()
		}
		if c.err != nil || c.runs.known != nil && c.trackKey(found) {
			continue
		}
		if found && c.err == nil {
			return true
		}
	}
	if c.err == nil {
		c.err = c.it.Err()
	}
	return false
}

// Err returns the error that has ended the cursor, nil at a clean end.
func (c *Cursor) Err() error { return c.err }

// row returns the timestamp of the iterator's row, if the row belongs to the current key.
func (c *Cursor) row() (at uint64, ok bool) {
	if !c.valid {
		return 0, false
	}
	key, at, ok := splitVersion(c.it.Key())
	return at, ok && bytes.Equal(key, c.key)
}

// newestForward finds the visible version, starting at the key's newest row, and stays on it.
func (c *Cursor) newestForward() bool {
	at, ok := c.row()
	for steps := 0; ok && at > c.at; steps++ {
		c.newer = c.newer || at != frontTime
		if steps == nearSteps {
			c.valid = c.it.Seek(versionKey(c.key, c.at))
		} else {
			c.valid = c.it.Next()
		}
		at, ok = c.row()
	}
	if ok {
		c.take(at)
	}
	c.found = ok
	return ok
}

// leave skips the older versions of the key.
func (c *Cursor) leave() {
	c.found = false
	for steps := range nearSteps {
		if (steps == fewVersions || c.runs.blind > 0) && c.leaveByRun() {
			return
		}
		c.valid = c.it.Next()
		if _, same := c.row(); !same {
			return
		}
	}
	c.valid = c.it.Seek(After(c.key))
}

// newestBackward finds the visible version, starting at the key's oldest row. It seeks
// instead if the key has many versions.
func (c *Cursor) newestBackward() (found bool) {
	at, ok := c.row()
	for steps := 0; ok; steps++ {
		if steps == nearSteps {
			return c.seekBackward()
		}
		if at <= c.at {
			c.take(at)
			c.value = append(c.value[:0], c.version.Value...)
			c.version.Value = c.value
			found = true
		} else if at != frontTime {
			c.newer = true
		}
		c.valid = c.it.Next()
		at, ok = c.row()
	}

	if !c.valid && c.err == nil { // a row that could not be read may be a newer version
		c.err = c.it.Err()
	}
	return found
}

func (c *Cursor) seekBackward() (found bool) {
	var err error
	c.version, found, err = c.reader.Version(c.key, frontTime)
	if c.newer = found && c.version.Commit > c.at; c.newer {
		c.version, found, err = c.reader.Version(c.key, c.at)
	}
	if err != nil {
		c.err = err
		return false
	}
	c.valid = c.it.Seek(c.key) // no row has exactly this key, so this lands on the previous key
	return found
}

// take decodes the version that the iterator is at.
func (c *Cursor) take(at uint64) {
	stored, err := c.it.Value()
	if err == nil {
		c.version, err = DecodeVersion(c.it.Key(), at, stored)
	}
	if err != nil {
		c.err = err
	}
}
