package expiry

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

func (s *store) Overdue(key []byte, deadline uint64) { s.o.Index.Note(key, deadline) }
func (s *store) Kept([]byte) bool                    { return s.kept }

var late = []byte("late")

// newLateStore returns a store whose key "late" is so long past its deadline. It deletes nothing
// while s.follows is set.
func newLateStore(t *testing.T, by time.Duration) *store {
	s := newStore(t, IndexBytes)
	s.follows = true
	s.put(time.Second, string(late))
	s.put(0, "plain")
	s.pass(time.Second + by)
	return s
}

func (s *store) try(task func(context.Context) error) (err error) {
	s.run(func(ctx context.Context) error {
		err = task(ctx)
		return nil
	})
	return err
}

// reads return whether they have seen the key "late".
var reads = map[string]func(context.Context, *store, txn.Read) (bool, error){
	"get": func(ctx context.Context, s *store, r txn.Read) (bool, error) {
		_, found, err := s.o.KV.Get(ctx, s.ref, r, late)
		return found, err
	},
	"batch get": func(ctx context.Context, s *store, r txn.Read) (bool, error) {
		pairs, err := s.o.KV.BatchGet(ctx, s.ref, r, [][]byte{late, []byte("plain")})
		return len(pairs) == 2, err
	},
	"scan": func(ctx context.Context, s *store, r txn.Read) (bool, error) {
		pairs, err := s.o.KV.Scan(ctx, s.ref, r, txn.Scan{Limit: 10, Reverse: true, KeyOnly: true})
		return len(pairs) == 2, err
	},
	"count": func(ctx context.Context, s *store, r txn.Read) (bool, error) {
		page, err := s.o.KV.ScanPage(ctx, s.ref, r, txn.Scan{Limit: 1, Skip: 10})
		return page.Skipped == 2, err
	},
}

func TestACurrentReadWaitsForAnOverdueKeyAndNeverHidesIt(t *testing.T) {
	for name, read := range reads {
		t.Run(name, func(t *testing.T) {
			s := newLateStore(t, 4*time.Second)
			attempt := func(r txn.Read) (seen bool, err error) {
				err = s.try(func(ctx context.Context) (err error) {
					seen, err = read(ctx, s, r)
					return err
				})
				return seen, err
			}
			requireSeen := func(want bool, r txn.Read) {
				t.Helper()
				seen, err := attempt(r)
				require.NoError(t, err)
				require.Equal(t, want, seen)
			}
			early := txn.Read{At: s.timestamp(), Current: true}
			requireSeen(true, early)

			s.pass(2 * time.Second)
			current, newest := txn.Read{At: s.timestamp(), Current: true}, txn.Read{At: percolator.Newest, Current: true}
			for _, r := range []txn.Read{current, newest} {
				_, err := attempt(r)
				require.ErrorAs(t, err, new(*txn.Overdue))
			}
			requireSeen(true, early)
			requireSeen(true, txn.Read{At: current.At})
			s.kept = true
			requireSeen(true, current)

			s.kept, s.follows = false, false
			s.pass(time.Second)
			_, err := attempt(current)
			require.ErrorAs(t, err, new(*percolator.WriteConflict), "the snapshot has the key")
			requireSeen(false, newest)
			requireSeen(false, txn.Read{At: s.timestamp(), Current: true})

			s.pass(time.Minute)
			requireSeen(true, current) // which is now the past
		})
	}
}

func TestACopyHasOverdueKeys(t *testing.T) {
	s := newLateStore(t, time.Hour)
	s.run(func(ctx context.Context) error {
		pairs, err := s.o.KV.Scan(ctx, s.ref, txn.Read{At: s.timestamp(), Current: true}, txn.Scan{Limit: 10, Verify: true})
		require.Len(t, pairs, 2)
		return err
	})
}

func TestInsertsAndLocksWaitForAnOverdueKey(t *testing.T) {
	for name, write := range map[string]func(context.Context, *store) error{
		"insert": func(ctx context.Context, s *store) error {
			_, err := s.o.KV.Prewrite(ctx, s.ref, percolator.Prewrite{
				Start: s.timestamp(), Primary: late, Mutations: []percolator.Mutation{{Op: percolator.Insert, Key: late}},
			})
			return err
		},
		"lock": func(ctx context.Context, s *store) error { return s.lockLate(ctx, s.timestamp()) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newLateStore(t, 6*time.Second)
			attempt := func(ctx context.Context) error { return write(ctx, s) }
			require.ErrorAs(t, s.try(attempt), new(*txn.Overdue))

			s.follows = false
			s.pass(time.Second)
			require.False(t, s.keys()["late"])
			s.run(attempt)
		})
	}
}

func (s *store) lockLate(ctx context.Context, start uint64) error {
	_, err := s.o.KV.PessimisticLock(ctx, s.ref, percolator.PessimisticLock{
		Start: start, ForUpdate: s.timestamp(), Primary: late, Keys: []percolator.LockKey{{Key: late}}, Current: true,
	})
	return err
}

func TestTheHolderOfALockDoesNotWaitForItself(t *testing.T) {
	s := newLateStore(t, time.Second)
	start := s.timestamp()
	lock := func(ctx context.Context) error { return s.lockLate(ctx, start) }
	s.run(lock)
	s.pass(10 * time.Second)
	s.run(lock)
}

func TestOneClockThatIsAheadDelaysNoRead(t *testing.T) {
	for name, schedulerAhead := range map[string]time.Duration{"scheduler": time.Hour, "store": -time.Hour} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t, IndexBytes)
			s.put(time.Minute, string(late))
			s.schedulerAhead = schedulerAhead
			s.world.SetNow(s.world.Now().Add(max(-schedulerAhead, 0)))
			s.pass(time.Second)

			for _, at := range []uint64{s.timestamp(), percolator.Newest} {
				s.run(func(ctx context.Context) error {
					_, found, err := s.o.KV.Get(ctx, s.ref, txn.Read{At: at, Current: true}, late)
					require.True(t, found)
					return err
				})
			}
		})
	}
}

func TestOneScanReportsAllItsOverdueKeys(t *testing.T) {
	s := newStore(t, IndexBytes)
	s.follows = true
	keys := numbered("key", 0, 100)
	s.put(time.Second, keys...)
	s.pass(10 * time.Second)
	for s.o.Index.takeDue(never) != nil { // as after a start
	}

	require.ErrorAs(t, s.try(func(ctx context.Context) error {
		_, err := s.o.KV.Scan(ctx, s.ref, txn.Read{At: s.timestamp(), Current: true}, txn.Scan{Limit: 100})
		return err
	}), new(*txn.Overdue))
	s.follows = false
	s.pass(time.Second)
	require.Empty(t, s.keys())
}
