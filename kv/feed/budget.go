package feed

import (
	"context"
	"fmt"
	"sync"

	"github.com/flotillakv/flotilla/kv/request"
)

// budget counts the memory of spans, in total and for each user. Watch.charge applies the limits.
type budget struct {
	mu     sync.Mutex
	total  int64
	byUser map[string]int64
}

// add counts size bytes, which may be negative, and returns the new counts.
func (b *budget) add(user string, size int64) (total, ofUser int64) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.byUser == nil {
		b.byUser = make(map[string]int64)
	}
	b.total += size
	b.byUser[user] += size
	if b.byUser[user] == 0 {
		delete(b.byUser, user)
	}
	return b.total, b.byUser[user]
}

// charge accounts for the memory of spans. A negative size frees memory. A size that exceeds a
// limit is counted too, because the watch then ends and releases all that it was charged.
func (w *Watch) charge(size int64) error {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.ended {
		return context.Canceled
	}
	w.charged += size
	total, ofUser := w.feed.rangeBytes.add(w.User, size)
	if size < 0 {
		return nil
	}

	limit := int64(w.feed.opts.Limits.RangeBytes)
	switch {
	case w.charged > limit/4:
		return request.Invalidf("the watch has too many ranges or regions on one store, over %d bytes; divide it", limit/4)
	case total > limit:
		return fmt.Errorf("%w: their ranges and regions take over %d bytes", ErrFull, limit)
	case w.User != "" && ofUser > limit-total: // a user must leave as much free as it takes
		return fmt.Errorf("%w of user %q: their ranges and regions take %d bytes", ErrFull, w.User, ofUser)
	}
	return nil
}
