package tso

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// The shape of a timestamp.
const (
	LogicalBits = base.LogicalBits

	// MaxCount is how many timestamps one request may allocate.
	MaxCount = base.MaxLogical

	// maxPhysical leaves a bit between the largest timestamp and the sign bit.
	maxPhysical = 1<<(62-LogicalBits) - 1
)

// Timestamp is one point in the order.
type Timestamp struct{ Physical, Logical int64 }

// Uint64 returns the timestamp as transactions use it.
func (t Timestamp) Uint64() uint64 { return base.ComposeTS(t.Physical, t.Logical) }

// Errors returned by Get.
var (
	// ErrNotLeader means that the term is over. Timestamps allocated meanwhile were discarded.
	ErrNotLeader = errors.New("tso: not leader")

	// ErrClockTooFar means that the clock is so far in the future that timestamps run out.
	ErrClockTooFar = errors.New("tso: the clock is beyond the last timestamp")
)

// BadCount means that a request asks for no timestamps or too many.
type BadCount struct{ Count uint32 }

func (e *BadCount) Error() string {
	return fmt.Sprintf("tso: count %d is not between 1 and %d", e.Count, MaxCount)
}

// Options configures an Oracle.
type Options struct {
	KV     storage.KV  // guarded by the term's leader key
	Valid  func() bool // whether the term still lasts
	Window time.Duration
	Env    env.Env
	Logger *slog.Logger
}

// Oracle allocates the timestamps of one term.
type Oracle struct {
	o      Options
	window *window

	mu       sync.Mutex
	last     Timestamp // the largest allocated
	overflow time.Time // when the logical part was last used up
	released bool      // no more timestamps are allocated
}

// New returns the Oracle of a new term, beginning at the durable bound.
func New(ctx context.Context, o Options) (*Oracle, error) {
	w, err := openWindow(ctx, o)
	if err != nil {
		return nil, err
	}
	bound, now := w.bound.Load(), o.Env.Now().UnixMilli()
	if ahead := bound - now; ahead > 2*o.Window.Milliseconds() {
		o.Logger.Warn("the clock is behind timestamps allocated earlier", "behind", time.Duration(ahead)*time.Millisecond)
	}
	first := max(now, bound)
	if err := w.cover(ctx, first); err != nil {
		return nil, err
	}
	return &Oracle{o: o, window: w, last: Timestamp{Physical: first}}, nil
}

// Get allocates count consecutive timestamps with the same physical time, and returns the last.
func (o *Oracle) Get(ctx context.Context, count uint32) (Timestamp, error) {
	if count == 0 || count > MaxCount {
		return Timestamp{}, &BadCount{Count: count}
	}
	for {
		ts, wait, err := o.draw(int64(count))
		if err != nil {
			return Timestamp{}, err
		}
		if wait > 0 {
			if err := o.o.Env.Sleep(ctx, wait); err != nil {
				return Timestamp{}, err
			}
			continue
		}
		// INVARIANT: every returned timestamp is below the durable bound. One that is
		// allocated but not returned leaves a harmless gap.
		if err := o.window.cover(ctx, ts.Physical); err != nil {
			return Timestamp{}, err
		}
		if !o.o.Valid() {
			return Timestamp{}, ErrNotLeader
		}
		return ts, nil
	}
}

// Pass makes all timestamps from now on larger than ts, which another scheduler may have
// allocated.
func (o *Oracle) Pass(ctx context.Context, ts uint64) error {
	next := int64(base.Physical(ts)) + 1
	if next >= maxPhysical {
		return ErrClockTooFar
	}
	if err := o.window.cover(ctx, next); err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.released {
		return ErrNotLeader
	}
	if next > o.last.Physical {
		o.last = Timestamp{Physical: next}
	}
	return nil
}

// Ahead returns how far the timestamps are ahead of the clock, or 0 if a change of leader explains
// that. It allocates no timestamp.
func (o *Oracle) Ahead() time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	if ahead := time.UnixMilli(o.last.Physical).Sub(o.o.Env.Now()); ahead > 2*o.o.Window {
		return ahead
	}
	return 0
}

// draw allocates the next timestamps, or returns how long to wait for them.
func (o *Oracle) draw(count int64) (ts Timestamp, wait time.Duration, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.released {
		return Timestamp{}, 0, ErrNotLeader
	}

	next, now := o.last, o.o.Env.Now()
	if wall := now.UnixMilli(); wall > next.Physical {
		next = Timestamp{Physical: wall}
	}
	if next.Logical+count > MaxCount {
		if wait := time.Millisecond - now.Sub(o.overflow); wait > 0 && wait <= time.Millisecond {
			return Timestamp{}, wait, nil
		}
		o.overflow = now
		next = Timestamp{Physical: next.Physical + 1}
	}
	next.Logical += count
	if next.Physical >= maxPhysical {
		return Timestamp{}, 0, ErrClockTooFar
	}
	o.last = next
	return next, 0, nil
}
