package txn_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// oneRound returns a prewrite whose client can fall back to two phases.
func oneRound(protocol percolator.Protocol, start uint64, keys ...string) percolator.Prewrite {
	p := write(start, keys...)
	p.Protocol, p.MaxCommit = protocol, 1<<40
	return p
}

// readers are all ways to look at the key "k". Each reports whether it met the transaction.
var readers = map[string]func(ctx context.Context, b *both, at uint64) (bool, error){
	"get": func(ctx context.Context, b *both, at uint64) (bool, error) {
		_, found, err := b.kv.Get(ctx, b.ref, txn.Read{At: at}, []byte("k"))
		if errors.As(err, new(*percolator.Locked)) {
			return true, nil
		}
		return found, err
	},
	"batch": func(ctx context.Context, b *both, at uint64) (bool, error) {
		pairs, err := b.kv.BatchGet(ctx, b.ref, txn.Read{At: at}, [][]byte{[]byte("j"), []byte("k"), []byte("l")})
		return len(pairs) > 0, err
	},
	"scan": func(ctx context.Context, b *both, at uint64) (bool, error) {
		pairs, err := b.kv.Scan(ctx, b.ref, txn.Read{At: at}, txn.Scan{Start: []byte("k"), End: []byte("l"), Limit: 9})
		return len(pairs) > 0, err
	},
	"reverse scan": func(ctx context.Context, b *both, at uint64) (bool, error) {
		pairs, err := b.kv.Scan(ctx, b.ref, txn.Read{At: at}, txn.Scan{Start: []byte("l"), End: []byte("b"), Reverse: true, Limit: 9})
		return len(pairs) > 0, err
	},
	"lock scan": func(ctx context.Context, b *both, at uint64) (bool, error) {
		_, err := b.kv.ScanLocks(ctx, b.ref, at, []byte("b"), []byte("l"), 0)
		return len(b.held) > 0 && b.engine.LastSeq() > 0, err // it has returned after the write
	},
}

// A write whose commit time is calculated cannot be seen until it is applied. Reads at or
// above that time wait for it, even if its client has left.
func TestReadsWaitForCalculatedWrites(t *testing.T) {
	for name, read := range readers {
		for _, protocol := range []percolator.Protocol{percolator.Async, percolator.OnePhase} {
			for _, keys := range [][]string{{"k"}, {"a", "k"}, {"k", "z"}, {"z", "k", "a"}} {
				t.Run(fmt.Sprint(name, protocol, keys), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						b := newBoth(t)
						b.hold = true
						client, leave := context.WithCancel(t.Context())
						go b.kv.Prewrite(client, b.ref, oneRound(protocol, 10, keys...))
						synctest.Wait()
						leave()
						met, err := read(t.Context(), b, 10)
						require.NoError(t, err)
						require.False(t, met, "a read below the commit time does not wait")

						results := make(chan bool, 2)
						for _, at := range []uint64{11, percolator.Newest} {
							go func() {
								met, err := read(t.Context(), b, at)
								results <- met && err == nil
							}()
						}
						synctest.Wait()
						require.Empty(t, results)
						b.held[0]()
						require.True(t, <-results)
						require.True(t, <-results)
					})
				})
			}
		}
	}
}

// Reads wait neither for other keys, nor for writes that have failed or fallen back, nor
// beyond their deadline.
func TestReadsWaitNoLongerThanNeeded(t *testing.T) {
	for name, read := range readers {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBoth(t)
				b.hold = true
				late := oneRound(percolator.OnePhase, 10, "k")
				late.MaxCommit = 10
				for _, p := range []percolator.Prewrite{oneRound(percolator.OnePhase, 10, "a", "m"), late} {
					go b.kv.Prewrite(t.Context(), b.ref, p)
					synctest.Wait()
				}
				_, err := read(t.Context(), b, 20)
				require.NoError(t, err)
				b.failing, b.failure = 1, &region.StaleCommand{}
				b.held[1]()

				go b.kv.Prewrite(t.Context(), b.ref, oneRound(percolator.OnePhase, 30, "k"))
				synctest.Wait()
				short, cancel := context.WithTimeout(t.Context(), 1)
				defer cancel()
				_, err = read(short, b, 40)
				require.ErrorIs(t, err, context.DeadlineExceeded)
				b.failing = 1
				b.held[2]()
				met, err := read(t.Context(), b, 40)
				require.NoError(t, err)
				require.False(t, met)
				b.held[0]()
			})
		})
	}
}

// oracle is a scheduler whose answers a test releases one by one.
type oracle struct {
	now     uint64
	pending []chan error
}

func (o *oracle) timestamp(context.Context) (uint64, error) {
	if o.pending == nil { // the check of the first request's time
		o.pending = []chan error{}
		return o.now, nil
	}
	now, answer := o.now, make(chan error)
	o.pending = append(o.pending, answer)
	return now, <-answer
}

func (o *oracle) answer(err error) {
	first := o.pending[0]
	o.pending = o.pending[1:]
	first <- err
	synctest.Wait()
}

// Another store may have served any timestamp that was allocated before this store saw the
// region's term and version.
func TestCommitTimesWaitForANewTimestamp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, o := newStore(t, 1000), &oracle{now: 100}
		kv := txn.New(s, txn.Options{Locks: s.locks, Now: o.timestamp})
		n := 0
		commit := func(prefix string) uint64 {
			n++
			key := fmt.Sprint(prefix, n)
			at, err := kv.Prewrite(t.Context(), s.one([]byte(key)), oneRound(percolator.OnePhase, 10, key))
			require.NoError(t, err)
			synctest.Wait()
			return at
		}
		require.Zero(t, commit("a"))
		o.answer(errors.New("the scheduler is down"))
		require.Zero(t, commit("a"))
		require.Zero(t, commit("a"))
		require.Len(t, o.pending, 1, "prewrites share a request")
		o.answer(nil)
		require.EqualValues(t, 101, commit("a"))

		o.now = 200
		s.local[1].Change(s.regions[0], 7)
		require.Zero(t, commit("a"), "a new term")
		o.answer(nil)
		require.EqualValues(t, 201, commit("a"))

		o.now = 300
		s.split([]byte("m"))
		s.local[1].Change(s.regions[0], 7)
		require.Zero(t, commit("a"), "a new version")
		o.now = 400
		require.Zero(t, commit("z"), "a new region")
		o.answer(nil)
		require.EqualValues(t, 301, commit("a"))
		require.Zero(t, commit("z"), "the request was sent before the region was seen")
		o.answer(nil)
		require.EqualValues(t, 401, commit("z"))
		require.Empty(t, o.pending)
	})
}

// whileUp returns a txn.Options.Now that fails while the scheduler is down.
func whileUp(scheduler *atomic.Bool) func(context.Context) (uint64, error) {
	return func(context.Context) (uint64, error) {
		if !scheduler.Load() {
			return 0, errors.New("the scheduler is down")
		}
		return 100, nil
	}
}

// client-rust sets no MaxCommit. It takes a commit time of 0 for success, and reports writes
// as committed that are rolled back later.
func TestPrewriteThatCannotFallBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var scheduler atomic.Bool
		s := newStore(t, 1000)
		kv := txn.New(s, txn.Options{Locks: s.locks, Now: whileUp(&scheduler)})
		p := oneRound(percolator.Async, 10, "k")
		p.MaxCommit = 0

		// The store knows that the start time has come, but cannot settle max_ts in a new term.
		scheduler.Store(true)
		_, _, err := kv.Get(t.Context(), s.one(p.Primary), txn.Read{At: 10}, p.Primary)
		require.NoError(t, err)
		synctest.Wait()
		scheduler.Store(false)
		s.local[1].Change(s.regions[0], 7)

		_, err = kv.Prewrite(t.Context(), s.one(p.Primary), p)
		require.ErrorAs(t, err, new(*region.Busy))
		require.ErrorContains(t, err, "to calculate the commit time")
		require.Zero(t, s.engine.LastSeq())

		at, err := kv.Prewrite(t.Context(), s.one(p.Primary), oneRound(percolator.Async, 10, "other"))
		require.NoError(t, err)
		require.Zero(t, at, "other prewrites fall back")

		scheduler.Store(true)
		s.local[1].Change(s.regions[0], 8)
		at, err = kv.Prewrite(t.Context(), s.one(p.Primary), p)
		require.NoError(t, err)
		require.EqualValues(t, 101, at)
	})
}

// A prewrite that could fall back waits for the timestamp that settles its region. After one has
// waited in vain, the others fall back at once.
func TestPrewriteWaitsBeforeItFallsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var scheduler atomic.Bool
		s, n := newStore(t, 1000), 0
		kv := txn.New(s, txn.Options{Locks: s.locks, Now: whileUp(&scheduler)})
		commit := func() (at uint64, waited time.Duration) {
			n++
			began := time.Now()
			at, err := kv.Prewrite(t.Context(), s.one([]byte("k")), oneRound(percolator.OnePhase, 10, fmt.Sprint(n)))
			require.NoError(t, err)
			synctest.Wait()
			return at, time.Since(began)
		}
		waitsFor := func(needed *atomic.Bool) {
			needed.Store(false)
			time.AfterFunc(300*time.Millisecond, func() { needed.Store(true) })
			at, _ := commit()
			require.EqualValues(t, 101, at)
		}
		givesUp := func(needed *atomic.Bool) {
			needed.Store(false)
			for _, want := range []time.Duration{1023 * time.Millisecond, 0} {
				at, waited := commit()
				require.Zero(t, at)
				require.Equal(t, want, waited)
			}
			needed.Store(true)
			commit()
		}
		scheduler.Store(true)
		commit()
		s.local[1].Change(s.regions[0], 7)
		givesUp(&scheduler)
		s.local[1].Change(s.regions[0], 8)
		waitsFor(&scheduler)
	})
}

func TestMinCommitOfTheFutureIsRefused(t *testing.T) {
	s := newStore(t, 1000)
	kv := txn.New(s, txn.Options{Locks: s.locks, Now: func(context.Context) (uint64, error) { return 100, nil }})
	p := oneRound(percolator.OnePhase, 10, "k")
	p.MinCommit = 1 << 39
	_, err := kv.Prewrite(t.Context(), s.one(p.Primary), p)
	require.ErrorAs(t, err, new(*txn.FutureTime))
}

// A read at a time of the future would lift the commit times of other clients above their next
// timestamps: they would not see their own writes.
func TestClockThatIsSlightlyAheadLiftsNoCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, behind := newStore(t, 1000), time.Duration(0)
		now := func(ahead time.Duration) uint64 { return txn.Timestamp(time.Now().Add(ahead-behind).UnixMilli(), 0) }
		kv := txn.New(s, txn.Options{Locks: s.locks, Now: func(context.Context) (uint64, error) { return now(0), nil }})
		read := func(ahead time.Duration) error {
			_, _, err := kv.Get(t.Context(), s.one([]byte("k")), txn.Read{At: now(ahead)}, []byte("k"))
			return err
		}
		require.NoError(t, read(0))
		require.ErrorAs(t, read(10*time.Millisecond), new(*txn.FutureTime))
		time.Sleep(time.Hour) //sleep: moves the clock of synctest
		behind = time.Second  // the clocks have drifted apart
		require.ErrorAs(t, read(10*time.Millisecond), new(*txn.FutureTime))
	})
}

// A prewrite skips the engine only if neither this store nor an earlier leader can have ended a
// transaction on its key since it began.
func TestPrewriteSeesWhatEarlierLeadersWrote(t *testing.T) {
	s, now := newStore(t, 1000), txn.Timestamp(1000, 0)
	o := txn.Options{Env: atOnce{env.Real()}, Locks: s.locks, Now: func(context.Context) (uint64, error) { return now, nil }}
	kv, other, ref := txn.New(s, o), txn.New(s, o), s.one([]byte("k"))
	require.NoError(t, errOf(kv.Prewrite(t.Context(), ref, write(now, "settles the region"))))

	start := txn.Timestamp(2000, 0)
	now = txn.Timestamp(3000, 0)
	s.local[1].Change(s.regions[0], 7)
	require.NoError(t, errOf(other.Prewrite(t.Context(), ref, write(start+1, "k"))))
	require.NoError(t, errOf(other.Commit(t.Context(), ref, start+1, start+2, [][]byte{[]byte("k")})))
	s.local[1].Change(s.regions[0], 8)
	for range 2 { // before the region is settled, and after
		require.ErrorContains(t, errOf(kv.Prewrite(t.Context(), ref, write(start, "k"))), "write conflict")
	}
}

// After a restart the scheduler's time stands still for seconds, and the store's estimate runs on.
// A read of that future passes, but no commit time follows it.
func TestReadOfTheFutureLiftsNoCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, now := newStore(t, 1000), txn.Timestamp(5000, 0)
		kv := txn.New(s, txn.Options{Locks: s.locks, Now: func(context.Context) (uint64, error) { return now, nil }})
		ref := s.one([]byte("k"))
		commit := func(start uint64, key string) uint64 {
			at, err := kv.Prewrite(t.Context(), ref, oneRound(percolator.OnePhase, start, key))
			require.NoError(t, err)
			synctest.Wait()
			return at
		}
		read := func(at uint64) {
			_, _, err := kv.Get(t.Context(), ref, txn.Read{At: at}, []byte("other"))
			require.NoError(t, err)
		}
		start := now
		commit(start, "settles the region")
		time.Sleep(3 * time.Second) //sleep: moves the clock of synctest
		now = txn.Timestamp(6000, 0)
		read(now)
		require.Equal(t, now+1, commit(start, "a"), "a slow transaction follows a true read")
		read(txn.Timestamp(7500, 0))
		require.Zero(t, commit(now, "b"))
	})
}

// Reads keep raising the commit time while the prewrite waits for a timestamp that confirms it.
func TestSlowPrewriteThatCannotFallBackCatchesUpWithReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := func() uint64 { return txn.Timestamp(time.Now().UnixMilli(), 0) }
		var downUntil atomic.Int64
		s := newStore(t, 1000)
		kv := txn.New(s, txn.Options{Locks: s.locks, Now: func(context.Context) (uint64, error) {
			if time.Now().UnixMilli() < downUntil.Load() {
				return 0, context.DeadlineExceeded
			}
			return now(), nil
		}})

		start, ref := now(), s.one([]byte("k"))
		commitAfterOutage := func(key string, outage time.Duration) error {
			time.Sleep(time.Second) //sleep: moves the clock of synctest
			downUntil.Store(time.Now().Add(outage).UnixMilli())
			p := oneRound(percolator.OnePhase, start, key)
			p.MaxCommit = 0
			return errOf(kv.Prewrite(t.Context(), ref, p))
		}
		require.NoError(t, commitAfterOutage("settles the region", 0))

		go func() {
			for env.Real().Sleep(t.Context(), time.Millisecond) == nil {
				s.locks.RaiseRead(now())
			}
		}()
		require.NoError(t, commitAfterOutage("a", 100*time.Millisecond))
		require.ErrorContains(t, commitAfterOutage("b", 2*time.Second), "cannot get a timestamp")
	})
}

func TestRollbackOfTheFutureIsRefused(t *testing.T) {
	o := newOne(t, txn.Options{Now: func(context.Context) (uint64, error) { return 100, nil }})
	const future = 1 << 62 // its mark would never be collected
	key := []byte("k")
	require.ErrorAs(t, o.Rollback(t.Context(), o.ref, future, [][]byte{key}), new(*txn.FutureTime))
	require.ErrorAs(t, o.Cleanup(t.Context(), o.ref, future, key, 0), new(*txn.FutureTime))
	require.ErrorAs(t, o.ResolveLocks(t.Context(), o.ref, []txn.Resolution{{Start: future}}, [][]byte{key}), new(*txn.FutureTime))
}
