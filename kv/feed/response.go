package feed

import (
	"cmp"
	"time"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

// itemBytes is the memory of a response's change, slice, range or lock apart from keys and values.
const itemBytes = 128

// output is the response that a watch is filling, and what it has sent before.
type output struct {
	send        func(*feedpb.WatchResponse) error
	response    *feedpb.WatchResponse
	size        int  // the estimated memory of response
	undecodable bool // response has a key that could not be decoded, so it must not be sent

	// maxMark is the highest mark that the store has given to any key. It excludes the client's own
	// marks, which a response may repeat before they are checked.
	maxMark uint64

	// The last progress that was sent.
	resolved   uint64
	requests   uint64
	progressAt time.Time

	reportsLocks    bool      // the current step has reported a lock
	locksReportedAt time.Time // the last earlier step that did
}

// userKey converts a stored key or bound to the client's form. It returns a copy. If the key cannot
// be decoded, the next flush fails.
func (w *Watch) userKey(stored []byte) []byte {
	if !w.Encoded || len(stored) == 0 {
		return append([]byte(nil), stored...)
	}

	key, ok := mvcc.DecodeKey(stored)
	if !ok {
		w.out.undecodable = true
	}
	return key
}

func (w *Watch) responseFull() bool { return w.out.size >= w.feed.opts.Limits.PageBytes }

// appendChange appends a change of a stored key to a list, and counts it towards the response.
func (w *Watch) appendChange(changes []*feedpb.Change, key []byte, c *feedpb.Change) []*feedpb.Change {
	c.Key = w.userKey(key)
	w.out.size += itemBytes + len(c.Key) + len(c.Value)
	return append(changes, c)
}

// addSlice adds a slice of the stored keys in [from, to) to the response.
func (w *Watch) addSlice(from, to []byte, slice *feedpb.Slice) {
	slice.Start, slice.End = w.userKey(from), w.userKey(to)
	w.out.response.Slices = append(w.out.response.Slices, slice)
	w.out.size += itemBytes + len(slice.Start) + len(slice.End)
	w.out.maxMark = max(w.out.maxMark, slice.UpTo)

	w.feed.metrics.changes.Add(float64(len(slice.Changes)))
	if slice.IsReset {
		w.feed.metrics.resets.Inc()
	}
}

// addEmptySlice tells the client of a checkpoint that a span reaches without changes.
func (w *Watch) addEmptySlice(s *span, checkpoint uint64, reset bool) {
	slice := &feedpb.Slice{IsReset: reset}
	if !w.Raw {
		slice.After = cmp.Or(s.checkpoint, checkpoint)
		slice.UpTo = checkpoint
	}
	w.addSlice(s.from, s.to, slice)
}

func (w *Watch) flushIfFull() error {
	if !w.responseFull() {
		return nil
	}
	return w.flush()
}

// flush sends the response. It blocks while the client does not read, so the caller must hold no
// view and no buffered changes (invariant 6).
func (w *Watch) flush() error {
	if w.out.undecodable {
		return ErrWrongKind
	}

	w.recordMark()
	response := w.out.response
	w.out.response, w.out.size = new(feedpb.WatchResponse), 0
	return w.out.send(response)
}

// minCheckpoint returns the checkpoint of the whole stream, or 0 if it has none yet.
func (w *Watch) minCheckpoint() (checkpoint uint64) {
	for i, s := range w.spans {
		if s.needsContents {
			return 0
		}
		if i == 0 || s.checkpoint < checkpoint {
			checkpoint = s.checkpoint
		}
	}
	return checkpoint
}

// sendProgress ends a step. It sends the response with the stream's checkpoint if anything has
// changed, or to show that the store is alive.
func (w *Watch) sendProgress(now time.Time) error {
	out := &w.out
	if out.reportsLocks {
		out.reportsLocks = false
		out.locksReportedAt = now
	}

	resolved := w.minCheckpoint()
	unchanged := out.size == 0 && resolved == out.resolved && w.requests == out.requests
	if unchanged && now.Sub(out.progressAt).Abs() < idleInterval {
		return nil
	}

	out.response.Resolved, out.response.Requests = resolved, w.requests
	out.resolved, out.requests = resolved, w.requests
	out.progressAt = now
	return w.flush()
}
