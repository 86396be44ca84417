package core

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/kv/otherhalf"
)

// WarningHeader is the HTTP header, and the key of gRPC's metadata, that carries Call.Warning.
const WarningHeader = "Flotilla-Warning"

const (
	rawHalfEmpty = "this request selects the raw keys, but the keyspace had only transactional keys: set txn to true"
	txnHalfEmpty = "this request selects the transactional keys, but the keyspace had only raw keys: leave out txn"
)

// The pause between two checks of a half doubles while they find nothing wrong.
const firstHalfPause, lastHalfPause = time.Second, time.Minute

// Warning returns a text that belongs in the response's header, or "". Unlike the other methods, it
// may be called while a watch runs.
func (c *Call) Warning() string {
	text, _ := c.warning.Load().(string)
	return text
}

// warnOfOtherHalf sets the call's warning if its keyspace has keys only in the other half.
func (c *Call) warnOfOtherHalf(ctx context.Context, t target) {
	half, warning := &t.rawHalf, rawHalfEmpty
	if t.txn {
		half, warning = &t.txnHalf, txnHalfEmpty
	}

	if half.isWrong(time.Now(), func() bool { return otherhalf.HasAllKeys(ctx, t.kv, t.txn) }) {
		c.warning.Store(warning)
	}
}

// halfCheck remembers whether one half of a keyspace seems to be the wrong one. Each client has its
// own, so that a caller learns only what it may read.
type halfCheck struct {
	wrong atomic.Bool

	mu    sync.Mutex
	due   time.Time
	pause time.Duration
}

// isWrong returns the last result of check, and first renews it if that is due. No request waits
// for the check of another.
func (h *halfCheck) isWrong(now time.Time, check func() bool) bool {
	if !h.mu.TryLock() {
		return h.wrong.Load()
	}
	defer h.mu.Unlock()

	if now.Before(h.due) {
		return h.wrong.Load()
	}

	wrong := check()
	h.wrong.Store(wrong)
	if wrong || h.pause == 0 {
		h.pause = firstHalfPause
	} else {
		h.pause = min(2*h.pause, lastHalfPause)
	}
	h.due = now.Add(h.pause)
	return wrong
}
