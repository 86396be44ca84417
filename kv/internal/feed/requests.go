package feed

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

// longestBound admits the bounds of regions, which may be longer than a key.
const longestBound = 16 << 10

// requests is what a client has asked for since the last step.
type requests struct {
	count         uint64
	parts         []*part
	needed, until uint64
}

// Add takes the ranges of a request. Any task may call it, also before Run. After an error the caller
// must end the watch.
func (w *Watch) Add(req *feedpb.WatchRequest) error {
	var parts []*part
	for _, r := range req.GetRanges() {
		start, end := r.GetStart(), r.GetEnd()
		if longest := max(len(start), len(end)); longest > longestBound {
			return request.Invalidf("bound of %d bytes is longer than %d", longest, longestBound)
		}
		if !before(start, end) {
			return request.Invalidf("a range does not end after its start key")
		}
		p := &part{watch: w, from: w.stored(start), to: w.stored(end)}
		if p.contents = w.Raw || r.GetContents(); !w.Raw {
			p.mark = min(r.GetAfter(), unknown-1)
		}
		if err := w.charge(p.size()); err != nil {
			return err
		}
		parts = append(parts, p)
	}
	w.mu.Lock()
	w.added = requests{w.added.count + 1, append(w.added.parts, parts...), max(w.added.needed, req.GetNeeded()), cmp.Or(req.GetUntil(), w.added.until)}
	w.mu.Unlock()
	w.feed.o.Notes.mu.Lock()
	defer w.feed.o.Notes.mu.Unlock()
	w.wake()
	return nil
}

// charge accounts for the memory of parts. A negative size returns it.
func (w *Watch) charge(size int64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ended {
		return context.Canceled
	}
	w.charged += size
	all, own := w.feed.rangeBytes.add(w.User, size)
	switch limit := int64(w.feed.o.Limits.RangeBytes); {
	case size < 0:
	case w.charged > limit/4:
		return request.Invalidf("the watch has too many ranges or regions on one store, over %d bytes; divide it", limit/4)
	case all > limit:
		return fmt.Errorf("%w: their ranges and regions take over %d bytes", ErrFull, limit)
	case w.User != "" && own > limit-all:
		return fmt.Errorf("%w of user %q: their ranges and regions take %d bytes", ErrFull, w.User, own)
	}
	return nil
}

// accept moves the requests into the watch's task.
func (w *Watch) accept(now time.Time) error {
	w.mu.Lock()
	added := w.added
	w.added = requests{}
	w.mu.Unlock()
	if w.requests += added.count; added.needed != 0 {
		w.needed, w.neededUntil = added.needed, now.Add(time.Second)
	} else if now.After(w.neededUntil) {
		w.needed = 0
	}
	if added.until != 0 && !w.Raw {
		w.until = min(w.until, added.until)
	}
	if len(added.parts) == 0 {
		return nil
	}
	for _, p := range added.parts {
		p.closedAt = now
		p.restartNotes(now)
		w.feed.o.Notes.replace(nil, p)
	}
	w.parts = append(w.parts, added.parts...)
	slices.SortFunc(w.parts, func(a, b *part) int { return bytes.Compare(a.from, b.from) })
	for i, p := range w.parts[1:] {
		if before(p.from, w.parts[i].to) {
			return request.Invalidf("two ranges of the stream overlap; watch them in separate streams")
		}
	}
	return nil
}

// stored returns a copy of a client's key as rows and regions have it. An empty bound stays empty.
func (w *Watch) stored(key []byte) []byte {
	if !w.Encoded || len(key) == 0 {
		return bytes.Clone(key)
	}
	return mvcc.EncodeKey(key)
}
