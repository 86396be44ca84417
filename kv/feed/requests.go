package feed

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

// maxBoundBytes admits the bounds of regions, which may be longer than a key.
const maxBoundBytes = 16 << 10

// inbox collects a client's requests until the next step. Watch.charge bounds its memory.
type inbox struct {
	requests uint64
	spans    []*span
	needed   uint64 // the largest WatchRequest.Needed
	until    uint64 // the last WatchRequest.Until that is not 0
}

// Add passes a request to the watch. Any goroutine may call it, also before Run. After an error the
// caller must end the watch.
func (w *Watch) Add(req *feedpb.WatchRequest) error {
	var spans []*span
	for _, r := range req.GetRanges() {
		s, err := w.newSpan(r)
		if err != nil {
			return err
		}
		if err := w.charge(s.size()); err != nil {
			return err
		}
		spans = append(spans, s)
	}

	w.mu.Lock()
	w.inbox.requests++
	w.inbox.spans = append(w.inbox.spans, spans...)
	w.inbox.needed = max(w.inbox.needed, req.GetNeeded())
	w.inbox.until = cmp.Or(req.GetUntil(), w.inbox.until)
	w.mu.Unlock()

	w.buffer.mu.Lock()
	defer w.buffer.mu.Unlock()
	w.wake()
	return nil
}

// newSpan checks a client's range, and returns one span for all of it.
func (w *Watch) newSpan(r *feedpb.Range) (*span, error) {
	start, end := r.GetStart(), r.GetEnd()
	if longest := max(len(start), len(end)); longest > maxBoundBytes {
		return nil, request.Invalidf("bound of %d bytes is longer than %d", longest, maxBoundBytes)
	}
	if !beforeEnd(start, end) {
		return nil, request.Invalidf("a range does not end after its start key")
	}

	s := &span{watch: w, from: w.storedKey(start), to: w.storedKey(end)}
	s.needsContents = w.Raw || r.GetContents()
	if !w.Raw {
		// At infinity the span would count as live, and escape the check for future times.
		s.checkpoint = min(r.GetAfter(), infinity-1)
		s.clientMark = s.checkpoint
	}
	return s, nil
}

// acceptRequests moves the inbox into the state that Run owns.
func (w *Watch) acceptRequests(now time.Time) error {
	w.mu.Lock()
	in := w.inbox
	w.inbox = inbox{}
	w.mu.Unlock()

	w.requests += in.requests
	if in.needed != 0 {
		w.needed = in.needed
		w.neededExpires = now.Add(time.Second)
	} else if now.After(w.neededExpires) {
		w.needed = 0
	}
	if in.until != 0 && !w.Raw {
		w.until = min(w.until, in.until)
	}
	if len(in.spans) == 0 {
		return nil
	}

	for _, s := range in.spans {
		s.closedAt = now
		s.clearBufferStart(now)
		w.buffer.addSpan(s)
	}
	w.spans = append(w.spans, in.spans...)
	slices.SortFunc(w.spans, func(a, b *span) int { return bytes.Compare(a.from, b.from) })

	for i := 1; i < len(w.spans); i++ {
		if beforeEnd(w.spans[i].from, w.spans[i-1].to) {
			return request.Invalidf("two ranges of the stream overlap; watch them in separate streams")
		}
	}
	return nil
}

// storedKey converts a client's key to the form that rows and regions have. It returns a copy. An
// empty bound stays empty.
func (w *Watch) storedKey(key []byte) []byte {
	if !w.Encoded || len(key) == 0 {
		return bytes.Clone(key)
	}
	return mvcc.EncodeKey(key)
}
