package feed

import (
	"bytes"
	"cmp"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

// Raw keys have no versions and no locks, so the engine cannot tell what has changed since a time.
// A scan of a raw span instead sends its current contents as a reset. A pass from the buffer sends
// all buffered changes in the order of apply. The checkpoint is a closed time, and means that the
// client's copy reflects every write that was acknowledged before it.
//
// The two sources overlap. If a key is set to 1 and then to 2 after buffering has begun, the scan
// may send 2 while both changes are in the queue. The first pass after a scan therefore sends only
// the last change of each key, so that the client's copy never returns to 1.

// rawPut returns the change for a stored raw value, with which it shares memory.
func rawPut(stored []byte) (*feedpb.Change, error) {
	value, expirySeconds, err := raw.DecodeValue(stored)
	return &feedpb.Change{Value: value, Expires: expirySeconds * 1000}, err
}

// scanRaw adds a reset with the next rows of a pass to the response. It verifies the range, because
// a reset deletes the keys that it omits.
func (w *Watch) scanRaw(s *span, v *view) (err error) {
	from := s.pass.nextKey
	it := v.Iterator(engine.Raw, engine.IterOptions{Lower: from, Upper: s.to})
	defer func() { err = cmp.Or(err, it.Err(), it.Close()) }()

	slice := &feedpb.Slice{IsReset: true}
	now := uint64(w.feed.opts.Env.Now().UnixMilli())
	keys := 0
	for ok := it.First(); ok; ok = it.Next() {
		if keys == w.feed.opts.Limits.PageKeys || keys > 0 && w.responseFull() {
			if err := engine.Verify(v, engine.Raw, from, it.Key()); err != nil {
				return err
			}
			w.addSlice(from, it.Key(), slice)
			s.pass.nextKey = bytes.Clone(it.Key())
			return nil
		}
		keys++

		stored, err := it.Value()
		if err != nil {
			return err
		}
		c, err := rawPut(bytes.Clone(stored))
		if err != nil {
			return err
		}
		if c.Expires == 0 || c.Expires > now {
			slice.Changes = w.appendChange(slice.Changes, it.Key(), c)
		}
	}

	if err := cmp.Or(it.Err(), engine.Verify(v, engine.Raw, from, s.to)); err != nil {
		return err
	}
	w.addSlice(from, s.to, slice)
	s.finishPass()
	return nil
}

// addBufferedRaw adds as many changes to the response as fit, and returns the others.
func (w *Watch) addBufferedRaw(s *span, changes []*change) (rest []*change, err error) {
	slice := new(feedpb.Slice)
	for len(changes) > 0 && !w.responseFull() {
		c := &feedpb.Change{Delete: true}
		if !changes[0].deleted {
			if c, err = rawPut(changes[0].value); err != nil {
				return nil, err
			}
		}
		slice.Changes = w.appendChange(slice.Changes, changes[0].key, c)
		changes = changes[1:]
	}

	w.addSlice(s.from, s.to, slice)
	if len(changes) == 0 {
		s.finishPass()
	}
	return changes, nil
}
