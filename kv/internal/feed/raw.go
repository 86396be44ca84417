package feed

import (
	"bytes"
	"cmp"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/raw"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

// rawPut returns the change for a stored raw value, with which it shares memory.
func rawPut(stored []byte) (*feedpb.Change, error) {
	value, expiry, err := raw.DecodeValue(stored)
	return &feedpb.Change{Value: value, Expires: expiry * 1000}, err
}

// scanRaw adds a reset with the next rows of a pass to the response. It verifies them, because
// a reset deletes the keys that it omits.
func (w *Watch) scanRaw(p *part, v *view) (err error) {
	it := v.Iterator(engine.Raw, engine.IterOptions{Lower: p.pass.next, Upper: p.to})
	defer func() { err = cmp.Or(err, it.Err(), it.Close()) }()
	s, now := &feedpb.Slice{IsReset: true}, uint64(w.feed.o.Env.Now().UnixMilli())
	for ok, keys := it.First(), 0; ok; ok, keys = it.Next(), keys+1 {
		if keys == w.feed.o.Limits.PageKeys || keys > 0 && w.full() {
			if err := engine.Verify(v, engine.Raw, p.pass.next, it.Key()); err != nil {
				return err
			}
			w.addSlice(p.pass.next, it.Key(), s)
			p.pass.next = bytes.Clone(it.Key())
			return nil
		}
		stored, err := it.Value()
		if err != nil {
			return err
		}
		c, err := rawPut(bytes.Clone(stored))
		if err != nil {
			return err
		}
		if c.Expires == 0 || c.Expires > now {
			s.Changes = w.addChange(s.Changes, it.Key(), c)
		}
	}

	if err := cmp.Or(it.Err(), engine.Verify(v, engine.Raw, p.pass.next, p.to)); err != nil {
		return err
	}
	w.addSlice(p.pass.next, p.to, s)
	p.finishPass()
	return nil
}

// addRawNotes adds as many notes to the response as fit.
func (w *Watch) addRawNotes(p *part, due []*note) (rest []*note, err error) {
	s := new(feedpb.Slice)
	for ; len(due) > 0 && !w.full(); due = due[1:] {
		c := &feedpb.Change{Delete: true}
		if !due[0].deleted {
			if c, err = rawPut(due[0].value); err != nil {
				return nil, err
			}
		}
		s.Changes = w.addChange(s.Changes, due[0].key, c)
	}
	if w.addSlice(p.from, p.to, s); len(due) == 0 {
		p.finishPass()
	}
	return due, nil
}
