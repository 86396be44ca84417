package feed

import (
	"cmp"
	"time"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

// itemBytes is the memory of a change, slice, range or lock apart from its keys and value.
const itemBytes = 128

// output is the response that a watch is filling.
type output struct {
	send     func(*feedpb.WatchResponse) error
	response *feedpb.WatchResponse
	size     int
	invalid  bool // it has a key that could not be decoded

	resolved, requests uint64    // as last sent
	markedAt, lockedAt time.Time // when a mark was sent last, and locks
	namesLocks         bool      // this step has named some
}

// userKey returns a copy of a stored key or bound as the client has it.
func (w *Watch) userKey(stored []byte) []byte {
	if !w.Encoded || len(stored) == 0 {
		return append([]byte(nil), stored...)
	}
	key, ok := mvcc.DecodeKey(stored)
	w.out.invalid = w.out.invalid || !ok
	return key
}

func (w *Watch) full() bool { return w.out.size >= w.feed.o.Limits.PageBytes }

// addChange appends a change of a stored key to a list that will be part of the response.
func (w *Watch) addChange(changes []*feedpb.Change, key []byte, c *feedpb.Change) []*feedpb.Change {
	c.Key = w.userKey(key)
	w.out.size += itemBytes + len(c.Key) + len(c.Value)
	return append(changes, c)
}

// addSlice adds a slice of the stored keys in [from, to) to the response.
func (w *Watch) addSlice(from, to []byte, s *feedpb.Slice) {
	s.Start, s.End = w.userKey(from), w.userKey(to)
	w.out.response.Slices = append(w.out.response.Slices, s)
	w.out.size += itemBytes + len(s.Start) + len(s.End)
	if w.feed.metrics.changes.Add(float64(len(s.Changes))); s.IsReset {
		w.feed.metrics.resets.Inc()
	}
}

// announce tells the client a mark that a part reaches without changes.
func (w *Watch) announce(p *part, mark uint64, reset bool) {
	s := &feedpb.Slice{IsReset: reset}
	if !w.Raw {
		s.After, s.UpTo = cmp.Or(p.mark, mark), mark
	}
	w.addSlice(p.from, p.to, s)
}

func (w *Watch) flushIfFull() error {
	if !w.full() {
		return nil
	}
	return w.flush()
}

func (w *Watch) flush() error {
	if w.out.invalid {
		return ErrKind
	}
	response := w.out.response
	w.out.response, w.out.size = new(feedpb.WatchResponse), 0
	return w.out.send(response)
}

// sendMark ends a step. It sends a response if there is news, or to show that the store is alive.
func (w *Watch) sendMark(now time.Time) error {
	var resolved uint64
	for i, p := range w.parts {
		if p.contents {
			resolved = 0
		} else if i == 0 || p.mark < resolved {
			resolved = p.mark
		}
	}
	o := &w.out
	if o.namesLocks {
		o.namesLocks, o.lockedAt = false, now
	}
	if o.size == 0 && resolved == o.resolved && w.requests == o.requests && now.Sub(o.markedAt).Abs() < idleStep {
		return nil
	}
	o.response.Resolved, o.response.Requests = resolved, w.requests
	o.resolved, o.requests, o.markedAt = resolved, w.requests, now
	return w.flush()
}
