package tso_test

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/storage"
	"github.com/flotillakv/flotilla/scheduler/tso"
)

var seed = flag.Uint64("seed", uint64(time.Now().UnixNano()), "of the random operations")

const window = 3 * time.Second

type rig struct {
	kv    *storage.Memory
	world *clock
	valid atomic.Bool
}

// clock is a world whose clock can also be set back, and whose sleeps pass.
type clock struct {
	env.Env
	mu  sync.Mutex
	now time.Time
}

func (c *clock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *clock) move(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
}

func (c *clock) Sleep(ctx context.Context, d time.Duration) error {
	c.move(d)
	return ctx.Err()
}

func newRig() *rig {
	r := &rig{kv: storage.NewMemory(), world: &clock{Env: env.Real(), now: time.Unix(1_700_000_000, 0)}}
	r.valid.Store(true)
	return r
}

func (r *rig) open(t *testing.T) *tso.Oracle {
	t.Helper()
	o, err := r.tryOpen(t.Context())
	require.NoError(t, err)
	return o
}

func (r *rig) tryOpen(ctx context.Context) (*tso.Oracle, error) {
	return tso.New(ctx, tso.Options{
		KV: r.kv, Valid: r.valid.Load, Window: window, Env: r.world, Logger: slog.New(slog.DiscardHandler),
	})
}

func (r *rig) durable(t *testing.T) int64 {
	t.Helper()
	item, err := r.kv.Get(t.Context(), storage.TimestampPath)
	require.NoError(t, err)
	n, err := storage.DecodeNumber(item)
	require.NoError(t, err)
	return int64(n)
}

// Whatever the clock does, however often the scheduler starts anew, timestamps
// grow and stay below what is durable.
func TestTimestampsGrow(t *testing.T) {
	t.Logf("seed %d", *seed)
	rng := rand.New(rand.NewPCG(*seed, 0))
	r := newRig()
	o, last := r.open(t), uint64(0)
	for range 5000 {
		switch rng.IntN(40) {
		case 0:
			o = r.open(t)
		case 3:
			require.NoError(t, o.Release(t.Context(), r.kv))
			o = r.open(t)
		case 1:
			r.world.move(-time.Duration(rng.Int64N(int64(time.Hour))))
		case 2:
			r.world.move(time.Duration(rng.Int64N(int64(10 * time.Second))))
		default:
			r.world.move(time.Duration(rng.Int64N(int64(2 * time.Millisecond))))
		}
		count := uint32(1 + rng.IntN(tso.MaxCount))
		ts, err := o.Get(t.Context(), count)
		require.NoError(t, err)
		require.Greater(t, ts.Uint64()-uint64(count)+1, last, "the first of the batch is above all before")
		require.GreaterOrEqual(t, ts.Logical, int64(count), "the batch is within one physical time")
		require.Less(t, ts.Logical, int64(1<<tso.LogicalBits))
		require.Less(t, ts.Physical, r.durable(t))
		last = ts.Uint64()
	}
}

func TestPhysicalPartFollowsTheClock(t *testing.T) {
	r := newRig()
	o := r.open(t)
	for range 100 {
		r.world.move(time.Second)
		ts, err := o.Get(t.Context(), 1)
		require.NoError(t, err)
		require.Equal(t, r.world.Now().UnixMilli(), ts.Physical)
	}
	// Used up without a pause, it goes as fast as time does.
	began := r.world.Now()
	for range 1000 {
		ts, err := o.Get(t.Context(), tso.MaxCount)
		require.NoError(t, err)
		require.InDelta(t, r.world.Now().UnixMilli(), ts.Physical, 2)
	}
	require.InDelta(t, 1000, r.world.Now().Sub(began).Milliseconds(), 10)
}

func TestNewTermBeginsAboveTheOldWindow(t *testing.T) {
	r := newRig()
	old := r.open(t)
	bound := r.durable(t)
	ts, err := r.open(t).Get(t.Context(), 1)
	require.NoError(t, err)
	require.GreaterOrEqual(t, ts.Physical, bound)
	before, err := old.Get(t.Context(), 1)
	require.NoError(t, err)
	require.Less(t, before.Uint64(), ts.Uint64())
}

// Between drawing and answering the term may end; the check must come after.
func TestTimestampDrawnInAnEndedTermIsDiscarded(t *testing.T) {
	r := newRig()
	o := r.open(t)
	r.world.move(2 * window) // the next one has to be made durable first
	r.kv.BeforeCommit(func(storage.Txn) error {
		r.valid.Store(false) // meanwhile another leads
		return nil
	})
	_, err := o.Get(t.Context(), 1)
	require.ErrorIs(t, err, tso.ErrNotLeader)
}

func TestNothingLeavesThatIsNotDurable(t *testing.T) {
	r := newRig()
	o := r.open(t)
	broken := errors.New("no quorum")
	r.kv.BeforeCommit(func(storage.Txn) error { return broken })
	r.world.move(window)
	_, err := o.Get(t.Context(), 1)
	require.ErrorIs(t, err, broken)
	r.kv.BeforeCommit(func(storage.Txn) error { return storage.ErrGuardLost })
	_, err = o.Get(t.Context(), 1)
	require.ErrorIs(t, err, tso.ErrNotLeader)
	r.kv.BeforeCommit(nil)
	ts, err := o.Get(t.Context(), 1)
	require.NoError(t, err)
	require.Less(t, ts.Physical, r.durable(t))
}

// A steady flow moves the window early and beside the requests.
func TestWindowMovesAhead(t *testing.T) {
	r := newRig()
	o := r.open(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for range 100 {
		before := r.durable(t) // before the move: the window may follow it at once
		r.world.move(window/2 + 10*time.Millisecond)
		for r.durable(t) <= before { // the move before may just be ending, and keep the first from beginning another
			_, err := o.Get(ctx, 1)
			require.NoError(t, err)
			require.NoError(t, ctx.Err(), "the window stays")
		}
	}
}

func TestCallersAtOnceGetDifferentTimestamps(t *testing.T) {
	r := newRig()
	o := r.open(t)
	var mu sync.Mutex
	seen := make(map[tso.Timestamp]bool)
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			var last uint64
			for range 500 {
				ts, err := o.Get(context.Background(), 1)
				mu.Lock()
				if err != nil || seen[ts] || ts.Uint64() <= last {
					t.Errorf("%v after %d: %v", ts, last, err)
				}
				seen[ts], last = true, ts.Uint64()
				mu.Unlock()
				r.world.move(10 * time.Microsecond)
			}
		})
	}
	all.Wait()
}

// Also the terms after this one stay above.
func TestTimestampsOfAnotherSchedulerArePassed(t *testing.T) {
	r := newRig()
	o := r.open(t)
	first, err := o.Get(t.Context(), 1)
	require.NoError(t, err)
	require.NoError(t, o.Pass(t.Context(), first.Uint64()-1<<tso.LogicalBits))
	last, err := o.Get(t.Context(), 1)
	require.NoError(t, err)
	require.Equal(t, first.Physical, last.Physical, "nothing to pass")

	theirs := tso.Timestamp{Physical: first.Physical + time.Hour.Milliseconds(), Logical: tso.MaxCount}
	require.NoError(t, o.Pass(t.Context(), theirs.Uint64()))
	for _, o := range []*tso.Oracle{o, r.open(t)} {
		next, err := o.Get(t.Context(), 1)
		require.NoError(t, err)
		require.Greater(t, next.Uint64(), theirs.Uint64())
		require.Less(t, next.Physical, r.durable(t))
	}
	require.ErrorIs(t, o.Pass(t.Context(), 1<<63), tso.ErrClockTooFar)
	_, err = o.Get(t.Context(), 1)
	require.NoError(t, err)
}

func TestLogicalPartStaysInItsBits(t *testing.T) {
	r := newRig()
	o := r.open(t)
	first, err := o.Get(t.Context(), tso.MaxCount)
	require.NoError(t, err)
	require.Equal(t, int64(tso.MaxCount), first.Logical)
	next, err := o.Get(t.Context(), 1)
	require.NoError(t, err)
	require.Equal(t, tso.Timestamp{Physical: first.Physical + 1, Logical: 1}, next)
}

func TestBadCountsAndBadBounds(t *testing.T) {
	r := newRig()
	o := r.open(t)
	for _, count := range []uint32{0, tso.MaxCount + 1, 10_000_000, 1<<32 - 1} {
		_, err := o.Get(t.Context(), count)
		require.ErrorAs(t, err, new(*tso.BadCount), count)
	}
	_, err := o.Get(t.Context(), tso.MaxCount)
	require.NoError(t, err)
	_, err = r.kv.Commit(t.Context(), storage.Txn{Then: []storage.Op{storage.Put(storage.TimestampPath, storage.EncodeNumber(1<<63))}})
	require.NoError(t, err)
	_, err = r.tryOpen(t.Context())
	require.ErrorIs(t, err, tso.ErrClockTooFar)
}

// Locks expire by the physical part, which stands still while it is ahead of the clock.
func TestQuickTermsStayNearTheClock(t *testing.T) {
	r := newRig()
	for range 10 {
		ts, err := r.open(t).Get(t.Context(), 1)
		require.NoError(t, err)
		require.Less(t, ts.Physical, r.world.Now().Add(2*window).UnixMilli())
	}
}
