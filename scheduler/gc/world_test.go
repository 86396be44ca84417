package gc_test

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

const (
	life     = 30 * time.Minute
	interval = 5 * time.Minute
)

var errFault = errors.New("planted fault")

// world is a Collector's surroundings in virtual time: a clock that steps, a metadata store that
// loses answers and delays writes, and the locks of transactions. Its methods check what must hold
// at every write.
type world struct {
	*env.Coroutines
	*storage.Memory
	t *testing.T
	c *gc.Collector

	settings gc.Settings
	raw      bool
	chained  bool   // a chain of backups holds the safe point
	stop     func() // ends the term
	step     time.Duration
	last     uint64 // timestamp

	faults     float64 // the chance of a fault in each call
	storesDown bool
	late       []storage.Txn // abandoned writes that may still arrive
	duringPass func()
	stuck      func(context.Context) error // replaces a pass over young locks; may be nil
	passes     int

	locks   map[uint64]bool           // by start: whether the transaction is alive
	belated uint64                    // the start of one that has written its lock after the collect point had passed it
	holds   map[string]safepoint.Hold // those that their owners may rely on
	asked   uint64                    // the largest safe point that a client has asked for
	durable safepoint.Points

	keyspaces   [3]gc.Keyspace // by id
	uncompacted uint64
	unreadable  bool      // the compacted revision
	givenUp     [3]uint64 // by the earlier settings of each keyspace
	points      [3]uint64 // the durable safe points of the keyspaces
}

// inWorld runs test as a task of a new world.
func inWorld(t *testing.T, seed uint64, test func(w *world)) {
	w := &world{
		Coroutines: env.NewCoroutines(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), seed), Memory: storage.NewMemory(), t: t,
		settings: gc.Settings{Enabled: true, Life: life, Interval: interval},
		stop:     func() {}, duringPass: func() {}, locks: make(map[uint64]bool), holds: make(map[string]safepoint.Hold),
	}
	for id := range w.keyspaces {
		w.keyspaces[id].ID = uint32(id)
	}
	defer w.Close()
	require.NoError(t, w.Run(func() {
		test(w)
		w.stop()
	}))
}

// lead ends the current term and starts the next.
func (w *world) lead() {
	w.stop()
	ctx, stop := context.WithCancel(context.Background())
	revision, err := w.Memory.Commit(ctx, storage.Txn{Then: []storage.Op{storage.Put(storage.LeaderPath, nil)}})
	require.NoError(w.t, err)
	c, err := gc.Open(ctx, gc.Options{
		Settings: w.settings, KV: storage.Guarded(w, storage.Cond{Key: storage.LeaderPath, Revision: revision}),
		Timestamp: func(context.Context) (uint64, error) { return w.now(), nil }, EndLocks: w.endLocks,
		Keyspaces: func() []gc.Keyspace { return slices.Clone(w.keyspaces[:]) }, Uncompacted: w.readUncompacted,
		Transactional: func() bool { return !w.raw }, Env: w, Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(w.t, err)
	w.c, w.stop = c, stop
	w.Go(func() { c.Run(ctx) })
}

func (w *world) Now() time.Time { return w.Coroutines.Now().Add(w.step) }

func (w *world) now() uint64 {
	w.last = max(w.last+1, safepoint.Timestamp(w.Now()))
	return w.last
}

func (w *world) ago(d time.Duration) uint64 {
	return safepoint.Timestamp(safepoint.Time(w.now()).Add(-d))
}

func (w *world) pass(d time.Duration) { require.NoError(w.t, w.Sleep(context.Background(), d)) }

func (w *world) fault() bool { return w.Rand().Float64() < w.faults }

func (w *world) Commit(ctx context.Context, txn storage.Txn) (int64, error) {
	w.pass(time.Millisecond)
	if w.fault() {
		w.late = append(w.late, txn)
		return 0, errFault
	}
	revision, err := w.Memory.Commit(ctx, txn)
	w.check()
	if w.fault() {
		return 0, errFault
	}
	return revision, err
}

// deliver lets the abandoned writes arrive.
func (w *world) deliver() {
	for _, txn := range w.late {
		_, _ = w.Memory.Commit(context.Background(), txn)
		w.check()
	}
	w.late = nil
}

func (w *world) value(key string) string {
	item, err := w.Get(context.Background(), key)
	require.NoError(w.t, err)
	if item == nil {
		return ""
	}
	return string(item.Value)
}

func (w *world) check() {
	text := w.value(storage.GCPointsPath)
	if text == "" {
		return
	}
	var p safepoint.Points
	t, old := w.t, w.durable
	require.NoError(t, json.Unmarshal([]byte(text), &p))
	require.True(t, p.Txn >= old.Txn && p.GC >= old.GC && p.LocksEnded >= old.LocksEnded, "went back from %+v to %+v", old, p)
	require.Equal(t, strconv.FormatUint(p.Txn, 10), w.value(storage.SafePointPath))
	require.LessOrEqual(t, p.GC, p.Txn)
	require.LessOrEqual(t, p.Txn, max(w.asked, w.ago(w.settings.Life)+1<<18), "a version within its life is given up")
	for _, h := range w.holds {
		require.True(t, h.Expires <= w.last || p.Txn <= h.At, "the safe point %d has passed %v", p.Txn, &h)
	}
	for start, alive := range w.locks {
		require.True(t, start > p.CollectPoint() || start == w.belated, "stores may delete under a lock")
		require.False(t, alive && !w.overdue(start) && p.Txn > max(start, w.asked), "the safe point has passed a live transaction")
	}
	w.durable = p
	w.checkKeyspaces()
}

func (w *world) overdue(start uint64) bool {
	limit := safepoint.Time(max(w.asked, w.ago(w.settings.Life))).Add(-time.Hour)
	return !safepoint.Time(start).After(limit)
}

func (w *world) endLocks(ctx context.Context, upTo, spareAfter uint64) (spared uint64, err error) {
	w.passes++
	w.duringPass()
	if w.stuck != nil && upTo > w.ago(life/2) {
		return 0, w.stuck(ctx)
	}
	for _, start := range slices.Sorted(maps.Keys(w.locks)) {
		w.pass(100 * time.Millisecond)
		switch alive := w.locks[start]; {
		case w.fault():
			return 0, errFault
		case start > upTo:
		case alive && start > spareAfter:
			if spared == 0 {
				spared = start
			}
		default:
			require.False(w.t, alive && !w.overdue(start), "a live transaction is rolled back within its hour")
			require.False(w.t, alive && start >= w.durable.Txn && !w.chained, "a live transaction is rolled back before the safe point has passed it")
			delete(w.locks, start)
		}
	}
	if w.storesDown {
		return 0, errFault
	}
	return spared, nil
}

func (w *world) change(step func(*safepoint.State, uint64) error) error {
	_, err := w.c.Change(context.Background(), step)
	return err
}

func (w *world) hold(name string, at uint64, ttl time.Duration) error {
	before, had := w.holds[name]
	delete(w.holds, name) // until the outcome is known
	var h safepoint.Hold
	err := w.change(func(s *safepoint.State, now uint64) (err error) {
		h, err = s.SetHold(now, safepoint.Hold{Kind: safepoint.Barrier, Name: name, At: at}, ttl)
		return err
	})
	if err == nil {
		w.holds[name] = h
		w.check()
	} else if had && errors.As(err, new(*safepoint.Refused)) {
		w.holds[name] = before
	}
	return err
}

func (w *world) release(name string) error {
	delete(w.holds, name)
	return w.change(func(s *safepoint.State, _ uint64) error {
		_, err := s.Release(safepoint.Barrier, name)
		return err
	})
}

// advance moves the safe points as client-go's GC does.
func (w *world) advance(target uint64) error {
	w.asked = max(w.asked, target)
	return w.change(func(s *safepoint.State, now uint64) error { return s.AdvanceBoth(now, target) })
}

func (w *world) lock(alive bool) uint64 {
	start := w.now()
	w.locks[start] = alive
	return start
}

func (w *world) status() gc.Status {
	s, err := w.c.Status(context.Background())
	require.NoError(w.t, err)
	return s
}
