package raw_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/backend/local"
	"github.com/flotillakv/flotilla/kv/raw"
)

// stoppedClock is an Env whose time a test sets.
type stoppedClock struct {
	env.Env
	now time.Time
}

func (c *stoppedClock) Now() time.Time { return c.now }

// swept is a store with a sweeper. It is also the Pace of its sweeps.
type swept struct {
	t       require.TestingT
	engine  engine.Engine // without the follower
	kv      *raw.KV
	sweeper *raw.Sweeper

	clock   stoppedClock
	ahead   time.Duration // of the scheduler's clock
	away    error         // the scheduler's answer
	waiting func() error  // runs in Wait, if not nil

	batch, asked, read, deleted int
}

func newSwept(t require.TestingT) *swept {
	s := &swept{t: t, engine: memdb.New(memdb.Options{}), clock: stoppedClock{env.Real(), time.Unix(1_000_000, 0)}, batch: 3}
	s.restart()
	return s
}

func (s *swept) restart() {
	expiries := raw.NewExpiries(s.engine)
	b := local.New(expiries.Follow(s.engine), local.WholeRange(7, 8, 1), 1)
	s.kv = raw.New(b, raw.Options{Env: &s.clock})
	s.sweeper = &raw.Sweeper{Backend: b, Engine: s.engine, Expiries: expiries, Env: &s.clock,
		ClusterTime: func(context.Context) (time.Time, error) {
			s.asked++
			return s.clock.now.Add(-s.ahead), s.away
		}}
}

func (s *swept) Batch() int { return s.batch }

func (s *swept) Wait(_ context.Context, read, _ int) error {
	s.read += read
	if s.waiting == nil {
		return nil
	}
	return s.waiting()
}

func (s *swept) pass(seconds int) {
	s.clock.now = s.clock.now.Add(time.Duration(seconds) * time.Second)
}

func (s *swept) put(key string, ttl uint64) {
	require.NoError(s.t, s.kv.Write(context.Background(), ref, raw.Write{Entries: []raw.Entry{{Key: []byte(key), Value: []byte("v"), TTL: ttl}}}))
}

// sweep sweeps the keys [from, to) as one region.
func (s *swept) sweep(from, to string) error {
	r := &metapb.Region{StartKey: []byte(from), EndKey: []byte(to)}
	point, err := s.sweeper.Point(context.Background(), []*metapb.Region{r})
	if point == 0 {
		return err
	}
	deleted, err := s.sweeper.Sweep(context.Background(), ref, r, point, s)
	s.deleted += deleted
	return err
}

// stored returns the keys in the engine.
func (s *swept) stored() (keys []string) {
	view := s.engine.Snapshot()
	defer view.Close()
	rows := view.Iterator(engine.Raw, engine.IterOptions{KeyOnly: true})
	for ok := rows.First(); ok; ok = rows.Next() {
		keys = append(keys, string(rows.Key()))
	}
	require.NoError(s.t, rows.Close())
	return keys
}

// sweepAll sweeps all keys, and returns those that remain.
func (s *swept) sweepAll() []string {
	require.NoError(s.t, s.sweep("", ""))
	return s.stored()
}

// Regions of any shape, restarts and failures: a sweep deletes exactly the expired rows of its range.
func TestSweepAgainstAModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, expires := newSwept(t), map[string]int64{} // 0: never
		keys := rapid.StringMatching("[a-f]")
		put := func(t *rapid.T) {
			key, ttl := keys.Draw(t, "key"), rapid.Int64Range(0, 3).Draw(t, "ttl")
			s.put(key, uint64(ttl))
			if expires[key] = 0; ttl > 0 {
				expires[key] = s.clock.now.Unix() + ttl
			}
		}
		t.Repeat(map[string]func(*rapid.T){
			"put": put, "put too": put,
			"pass":    func(*rapid.T) { s.pass(1) },
			"restart": func(*rapid.T) { s.restart() },
			"fail": func(*rapid.T) {
				s.waiting = func() error { return errors.New("the store stops") }
				_ = s.sweep("", "") // fails unless nothing is due
			},
			"sweep": func(t *rapid.T) {
				from, to := rapid.StringMatching("[a-f]?").Draw(t, "from"), rapid.StringMatching("[a-f]?").Draw(t, "to")
				if to != "" && from >= to {
					t.Skip("no region")
				}
				s.waiting = func() error { put(t); return nil } // between the read and the delete
				require.NoError(t, s.sweep(from, to))
				maps.DeleteFunc(expires, func(key string, at int64) bool {
					return key >= from && (to == "" || key < to) && at != 0 && at <= s.clock.now.Unix()
				})
			},
			"": func(t *rapid.T) { require.Equal(t, slices.Sorted(maps.Keys(expires)), s.stored()) },
		})
	})
}

func TestSweepSparesWritesThatOvertakeIt(t *testing.T) {
	s := newSwept(t)
	s.batch = 10
	for _, key := range []string{"forever", "later", "swapped", "untouched"} {
		s.put(key, 5)
	}
	s.pass(5)
	s.waiting = func() error {
		s.put("forever", 0)
		s.put("later", 1)
		swapped, err := s.kv.CompareAndSwap(t.Context(), ref, raw.Swap{Key: []byte("swapped"), PreviousMissing: true, TTL: 9})
		require.True(t, swapped.Done)
		return err
	}
	require.Equal(t, []string{"forever", "later", "swapped"}, s.sweepAll())
	require.Equal(t, 4, s.deleted, "all had been judged")
	s.waiting = nil
	s.pass(1)
	require.Equal(t, []string{"forever", "swapped"}, s.sweepAll(), "a write during a sweep is not forgotten")
}

func TestSweepNeedsBothClocks(t *testing.T) {
	s := newSwept(t)
	s.put("k", 60)
	s.ahead = -time.Hour
	s.restart()
	require.Len(t, s.sweepAll(), 1, "the scheduler's clock is ahead")
	s.pass(3600)
	s.ahead = time.Hour
	s.restart()
	require.Len(t, s.sweepAll(), 1, "the store's clock is ahead")
	s.pass(60)
	s.away = errors.New("no leader")
	require.ErrorIs(t, s.sweep("", ""), s.away)
	s.away = nil
	require.Empty(t, s.sweepAll())
}

func TestSweepCostsNothingWithoutExpiredValues(t *testing.T) {
	s := newSwept(t)
	cost := func() []int {
		s.pass(1)
		s.asked, s.read = 0, 0
		before := s.engine.LastSeq()
		require.NoError(t, s.sweep("", "m"))
		require.NoError(t, s.sweep("m", ""))
		return []int{s.asked, s.read, int(s.engine.LastSeq() - before)}
	}
	nothing := []int{0, 0, 0}
	s.put("a", 0)
	s.put("x", 0)
	require.Equal(t, nothing, cost())
	s.restart()
	require.Equal(t, []int{2, 2, 0}, cost(), "rows are read once after a start")
	s.put("b", 0)
	s.put("y", 2)
	require.Equal(t, nothing, cost())
	require.Equal(t, []int{1, 2, 1}, cost(), "only the region with an expired value")
	require.Equal(t, nothing, cost())

	require.NoError(t, s.sweeper.Expiries.Replaced([]byte("c"), []byte("m")))
	require.Equal(t, []int{1, 2, 0}, cost(), "a snapshot may bring any rows")
}

// ingesting is an engine whose ingestions and discards change nothing.
type ingesting struct{ engine.Engine }

func (ingesting) DiscardRange(engine.CF, []byte, []byte) error { return nil }

func (ingesting) IngestRange(context.Context, engine.CF, []byte, []byte, func() (key, value []byte, err error)) (uint64, error) {
	return 0, nil
}

func TestSweepFollowsIngestedRanges(t *testing.T) {
	s := newSwept(t)
	e := s.sweeper.Expiries.Follow(ingesting{s.engine})
	var b engine.Batch
	b.Put(engine.Default, []byte("k"), []byte{0x11, 0, 0, 0, 0, 0, 0, 0, 1})
	_, err := e.Write(&b)
	require.NoError(t, err)
	s.sweepAll()
	require.Zero(t, s.asked, "the value only looks like one that has expired")

	_, err = e.IngestRange(t.Context(), engine.Raw, []byte("a"), []byte("b"), nil)
	require.NoError(t, err)
	s.sweepAll()
	require.Equal(t, 1, s.asked)
}

func TestLargeRegionRestsBetweenSweeps(t *testing.T) {
	s := newSwept(t)
	for i := range 5 { // as much as 5,000 short rows
		require.NoError(t, s.kv.Write(t.Context(), ref, put(fmt.Sprint("long", i), strings.Repeat("v", 1000<<10))))
	}
	s.put("a", 1)
	s.put("b", 2)
	s.pass(1)
	require.Len(t, s.sweepAll(), 6)
	s.pass(4)
	require.Len(t, s.sweepAll(), 6)
	s.pass(1)
	require.Len(t, s.sweepAll(), 5)
}

func TestSweepOfLongKeysFitsItsEntries(t *testing.T) {
	s := newSwept(t)
	s.batch = 1 << 20
	for i := range local.EntryMax/4000 + 1 {
		s.put(fmt.Sprintf("%04000d", i), 1)
	}
	s.pass(1)
	writes := 0
	s.waiting = func() error { writes++; return nil }
	require.Empty(t, s.sweepAll())
	require.Greater(t, writes, 8)
}

func TestSweepLeavesValuesThatItCannotDecode(t *testing.T) {
	s := newSwept(t)
	var b engine.Batch
	b.Put(engine.Raw, []byte("short"), []byte{0x11, 0, 0})
	b.Put(engine.Raw, []byte("unknown"), []byte{0x21, 0, 0, 0, 0, 0, 0, 0, 1})
	b.Put(engine.Raw, []byte("zero"), []byte{0x11, 0, 0, 0, 0, 0, 0, 0, 0})
	_, err := s.engine.Write(&b)
	require.NoError(t, err)
	s.restart()
	require.Len(t, s.sweepAll(), 3)
}
