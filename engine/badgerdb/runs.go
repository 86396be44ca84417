package badgerdb

import (
	"bytes"
	"cmp"
	"math"

	"github.com/flotillakv/flotilla/engine"
)

// newestRows is the sequence number of a view that shows the newest version of each row. Such a
// view is not registered, so it keeps neither old versions nor Close from their work. Its
// iterators are consistent only for rows that nobody writes meanwhile.
const newestRows = math.MaxUint64 - 1

// firstLive returns the key of the first row that an iteration over the newest rows finds.
func (e *Engine) firstLive(cf engine.CF, o engine.IterOptions) (key []byte, found bool, err error) {
	o.KeyOnly, o.Stop = true, e.stopped
	it := e.snapshotOf(&view{seq: newestRows, engine: e}).Iterator(cf, o)
	defer func() { err = cmp.Or(err, it.Close()) }()
	found = it.First()
	return bytes.Clone(it.Key()), found, it.Err()
}

// learnRun finds the range of deleted rows around the keys in [first, last] of a family, and adds
// it to the emptied ranges. ok is false if one of those keys is live.
func (e *Engine) learnRun(cf engine.CF, first, last []byte) (run engine.Range, ok bool, err error) {
	after, found, err := e.firstLive(cf, engine.IterOptions{Lower: first})
	if err != nil || found && bytes.Compare(after, last) <= 0 {
		return run, false, err
	}
	run = engine.Range{CF: cf, To: after}
	if len(first) > 0 {
		before, found, err := e.firstLive(cf, engine.IterOptions{Upper: first, Reverse: true})
		if err != nil {
			return run, false, err
		}
		if found {
			run.From = append(before, 0)
		}
	}
	if e.emptied.covers(cf, run.From, run.To, newestRows) {
		return run, true, nil
	}

	// Rows may have been put behind the iterations. From now on every put shrinks the range.
	// Later scans skip the range, so it must not merely look empty because of damage.
	e.writing.Lock()
	id := e.emptied.begin(cf, run.From, run.To)
	e.writing.Unlock()
	_, found, err = e.firstLive(cf, engine.IterOptions{Lower: run.From, Upper: run.To, Verify: true})

	e.writing.Lock()
	defer e.writing.Unlock()
	if found || err != nil {
		e.emptied.end(id, 0)
		return run, false, err
	}
	e.emptied.end(id, e.last.Load())
	return run, true, nil
}
