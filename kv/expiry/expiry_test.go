package expiry

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

func numbered(prefix string, from, to int) (keys []string) {
	for i := from; i < to; i++ {
		keys = append(keys, fmt.Sprintf("%s%07d", prefix, i))
	}
	return keys
}

func TestKeysGoOnTimeWithAnyMemory(t *testing.T) {
	for seed, limit := range []int{1 << 10, 4 << 10, 32 << 10, IndexBytes} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			s, random := newStore(t, limit), rand.New(rand.NewPCG(uint64(seed), 0))
			deadlines := map[string]time.Time{} // zero for none
			for range 60 {
				for range random.IntN(200) {
					key, ttl := fmt.Sprint(random.IntN(6000)), time.Duration(max(random.IntN(12000)-2000, 0))*time.Millisecond
					s.put(ttl, key)
					deadlines[key] = time.Time{}
					if ttl != 0 {
						deadlines[key] = s.world.Now().Add(ttl)
					}
				}
				if random.IntN(15) == 0 {
					s.restart(limit)
				}
				s.pass(time.Duration(random.IntN(600)) * time.Millisecond)

				present, now := s.keys(), s.world.Now()
				for key, deadline := range deadlines {
					if deadline.IsZero() || now.Before(deadline) {
						require.True(t, present[key], "%s is gone early", key)
					} else if now.Sub(deadline) > 300*time.Millisecond {
						require.False(t, present[key], "%s is overdue", key)
					}
				}
				require.Less(t, s.o.Index.state().bytes, limit+stepKeys/minWidth*2*spanBytes)
			}
		})
	}
}

func TestOneClockThatIsAheadDeletesNothing(t *testing.T) {
	for name, schedulerAhead := range map[string]time.Duration{"scheduler": time.Hour, "store": -time.Hour} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t, IndexBytes)
			s.put(10*time.Second, "key")
			s.schedulerAhead = schedulerAhead
			s.world.SetNow(s.world.Now().Add(max(-schedulerAhead, 0)))
			s.o.Index.Note(mvcc.EncodeKey([]byte("key")), 0) // the index is only a hint

			s.pass(9900 * time.Millisecond)
			require.NotEmpty(t, s.keys())
			s.pass(300 * time.Millisecond)
			require.Empty(t, s.keys())
		})
	}
}

func TestAFailureWhileTheClockIsAheadDelaysNothing(t *testing.T) {
	s := newStore(t, IndexBytes)
	s.put(time.Second, "key")

	// Deletions name an epoch that the region does not have.
	right := s.region
	s.region = &metapb.Region{Id: right.Id, RegionEpoch: &metapb.RegionEpoch{Version: 99}}
	s.o.Env = hourAhead{s.world}
	s.pass(2 * time.Second)
	require.NotEmpty(t, s.keys())

	s.region, s.o.Env = right, s.world
	s.pass(time.Second)
	require.Empty(t, s.keys())
}

type hourAhead struct{ *env.Coroutines }

func (h hourAhead) Now() time.Time { return h.Coroutines.Now().Add(time.Hour) }

func TestARenewalThatHoldsItsLockPastTheDeadlineWins(t *testing.T) {
	s := newStore(t, IndexBytes)
	s.put(time.Second, "key", "other")
	start, commit := s.prewrite(percolator.TwoPhase, time.Minute, "key"), s.timestamp()
	s.pass(2 * time.Second)
	require.Equal(t, map[string]bool{"key": true}, s.keys())

	s.run(func(ctx context.Context) error {
		_, err := s.o.KV.Commit(ctx, s.ref, start, commit, [][]byte{[]byte("key")})
		return err
	})
	s.pass(57 * time.Second)
	require.NotEmpty(t, s.keys())
	s.pass(2 * time.Second)
	require.Empty(t, s.keys())
}

func TestOnlyTheLeaderDeletes(t *testing.T) {
	s := newStore(t, IndexBytes)
	s.follows = true
	s.put(time.Second, "key")
	s.pass(time.Minute)
	require.NotEmpty(t, s.keys())
	require.Less(t, s.keysRead(), 10)

	s.follows = false
	s.pass(time.Second)
	require.Empty(t, s.keys())
}

func TestNothingHappensUntilAKeyIsDue(t *testing.T) {
	s := newStore(t, IndexBytes)
	s.pass(time.Second)
	s.put(0, "plain")
	s.pass(time.Second)
	_, sleeps := s.world.NextWake()
	require.False(t, sleeps)

	s.put(time.Hour, "key")
	s.pass(time.Minute)
	require.Zero(t, s.timestamps)
	require.Zero(t, s.keysRead())
}

func TestMergingSparesTheKeysBetweenDistantDeadlines(t *testing.T) {
	s := newStore(t, 64<<10)
	for i := 0; i < 20_000; i += 1000 {
		s.put(0, numbered("data/", i, i+1000)...)
	}
	s.put(time.Minute, "lock/a")
	for i := 0; i < 5000; i += 50 {
		s.put(time.Hour, numbered("cache/", i, i+50)...)
		s.pass(interval)
	}
	require.Less(t, s.o.Index.state().bytes, 64<<10)

	before := s.keysRead()
	s.pass(time.Minute)
	require.False(t, s.keys()["lock/a"])
	require.Less(t, s.keysRead()-before, 200)
}

func TestManyKeysFallDueAtOnce(t *testing.T) {
	s := newStore(t, 64<<10)
	long := string(make([]byte, 1000)) // together they exceed the queues
	for i := 0; i < 6000; i += 500 {
		s.put(time.Second, numbered(long, i, i+500)...)
	}
	s.pass(3 * time.Second)
	require.Empty(t, s.keys())
	require.Zero(t, s.o.Index.state().bytes)
	require.Zero(t, s.queues.bytes)
}

// divided shows a store as two regions to the handling of damage.
type divided struct{ *store }

func (divided) Regions() []*metapb.Region {
	bound := mvcc.EncodeKey([]byte("m"))
	return []*metapb.Region{{EndKey: bound}, {StartKey: bound}}
}

func TestDamageHoldsUpOnlyItsRegion(t *testing.T) {
	s := newStore(t, IndexBytes)
	s.put(time.Second, "a", "c", "x")
	row := append(mvcc.EncodeKey([]byte("b")), "12345678"...)
	var damage, repair engine.Batch
	damage.Put(engine.Write, row, []byte("damaged"))
	repair.Delete(engine.Write, row)
	_, err := s.engine.Write(&damage)
	require.NoError(t, err)

	s.restart(IndexBytes)
	s.o.Replicas = divided{s}
	s.pass(2 * time.Second)
	_, err = s.engine.Write(&repair)
	require.NoError(t, err)
	require.Equal(t, map[string]bool{"c": true}, s.keys())

	s.pass(damagePause)
	require.Empty(t, s.keys())
}

func TestTheIndexCountsItsMemory(t *testing.T) {
	heap := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc)
	}

	before, x := heap(), NewIndex(IndexBytes)
	for i := range 300_000 { // descending, so that the last ones find no span before them
		x.Note(mvcc.EncodeKey(fmt.Appendf(nil, "session/%09d", 300_000-i)), 1)
	}
	require.InEpsilon(t, IndexBytes, heap()-before, 0.25)
	require.InEpsilon(t, IndexBytes, x.state().bytes, 0.01)
}
