package gate

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/waitpb"
	"github.com/flotillakv/flotilla/kv/internal/intake"
	"github.com/flotillakv/flotilla/kv/internal/lockwait"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// The table of methods and rights is a test of kv/server. These tests cover waiting.

// store has one region for each raw keyspace, with the keyspace's id.
type store struct {
	*Gate
	index   atomic.Pointer[keyspace.Index]
	changed chan struct{}
	parked  atomic.Int64
}

func newStore(c *keyspace.Catalog) *store {
	s := &store{changed: make(chan struct{})}
	s.index.Store(keyspace.NewIndex(c))
	s.Gate = New(Options{Catalog: s, Undecided: func() bool { return true }, Region: func(id uint64) *metapb.Region {
		r := keyspace.Raw.Range(uint32(id))
		return &metapb.Region{Id: id, StartKey: mvcc.EncodeKey(r.Start), EndKey: mvcc.EncodeKey(r.End)}
	}})
	return s
}

func (s *store) Index() *keyspace.Index { return s.index.Load() }

func (s *store) Await(ctx context.Context, _ *keyspace.Index) {
	select {
	case <-s.changed:
	case <-ctx.Done():
	}
}

func (s *store) receive(c *keyspace.Catalog) {
	s.index.Store(keyspace.NewIndex(c))
	close(s.changed)
}

func catalogOf(quotas ...uint64) *keyspace.Catalog {
	c := &keyspace.Catalog{Revision: 1, Kind: kind.Transactional, Reservation: keyspace.Reserved}
	for id, q := range quotas {
		c.Keyspaces = append(c.Keyspaces, keyspace.Keyspace{ID: uint32(id), State: keyspace.Enabled, Quota: keyspace.Quota{Requests: q}})
	}
	return c
}

var v2 = &kvrpcpb.Context{ApiVersion: kvrpcpb.APIVersion_V2}

func (s *store) admit(id uint32, m Message) error {
	seat, err := s.Admit(intake.WithPark(context.Background(), func() { s.parked.Add(1) }), m, region.Ref{Region: uint64(id)})
	seat.Done()
	return err
}

func (s *store) put(id uint32, value []byte) error {
	return s.admit(id, &kvrpcpb.RawPutRequest{Context: v2, Key: keyspace.Raw.Prefix(id), Value: value})
}

// flood starts n puts to keyspace 0, and returns a function that counts the admitted ones.
func (s *store) flood(n, bytes int) (wait func() int64) {
	var admitted atomic.Int64
	var all sync.WaitGroup
	value := make([]byte, bytes)
	for range n {
		all.Go(func() {
			if s.put(0, value) == nil {
				admitted.Add(1)
			}
		})
		synctest.Wait()
	}
	return func() int64 { all.Wait(); return admitted.Load() }
}

func TestAQuotaDelaysAndThenRejects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := newStore(catalogOf(100, 100)), time.Now()
		wait := s.flood(500, 0)
		require.ErrorAs(t, s.put(0, nil), new(*region.Busy))
		require.NoError(t, s.put(1, nil))
		require.Zero(t, time.Since(began), "the neighbour does not wait")
		require.EqualValues(t, 11+100, wait())
		require.EqualValues(t, 100, s.parked.Load())
		require.Equal(t, time.Second, time.Since(began))

		require.EqualValues(t, 7, s.flood(20, 1<<20)(), "the bytes that wait are limited too")
		require.Zero(t, s.waiting.total)
	})
}

func TestFloodsLeaveRoomForAnotherKeyspaceToWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(catalogOf(1, 2000, 2000, 2000))
		var floods sync.WaitGroup
		defer floods.Wait()
		for i := range uint32(4500) {
			floods.Go(func() { _ = s.put(1+i%3, nil) })
		}
		synctest.Wait()
		require.NoError(t, s.put(0, nil))
		require.NoError(t, s.put(0, nil), "it is delayed")
	})
}

func TestRequestsThatCannotWaitDoNotUseTheQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(catalogOf(100))
		var served atomic.Int64
		var all sync.WaitGroup
		for range 1500 { // for five seconds, at three times the quota
			all.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), longestDelay/5)
				defer cancel()
				seat, err := s.Admit(ctx, &kvrpcpb.RawGetRequest{Context: v2}, region.Ref{})
				if seat.Done(); err == nil {
					served.Add(1)
				}
			})
			<-time.After(time.Second / 300)
		}
		all.Wait()
		require.InDelta(t, 500, served.Load(), 50)
	})
}

func TestADelayedRequestIsCheckedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, next := newStore(catalogOf(100)), catalogOf(100)
		wait := s.flood(50, 0)
		next.Access.Enabled = true
		s.receive(next)
		require.EqualValues(t, 11, wait())
	})
}

func TestARequestWaitsBrieflyForItsKeyspace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(catalogOf(0))
		time.AfterFunc(catalogWait*3/2, func() { s.receive(catalogOf(0, 0)) })
		require.Equal(t, errVacant, s.put(1, nil))
		require.NoError(t, s.put(1, nil))
	})
}

func TestOnlyAWriteToDefaultDecidesACluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(new(keyspace.Catalog))
		s.o.EnsureDefault = func() error { s.receive(catalogOf(0)); return nil }
		require.NoError(t, s.admit(0, &kvrpcpb.RawGetRequest{Context: v2, Key: keyspace.Raw.Prefix(0)}))
		require.Equal(t, errUnreserved, s.put(1, nil))
		require.False(t, s.InUse())
		require.NoError(t, s.put(0, nil))
		require.True(t, s.InUse())
	})
}

func TestADeadlockShowsNoForeignKey(t *testing.T) {
	c := catalogOf(0, 0)
	c.Access.Enabled, c.Keyspaces[0].Grants = true, keyspace.Grants{"shop": keyspace.Read}
	ctx := context.WithValue(t.Context(), callerKey{}, keyspace.Caller{User: "shop"})
	own := &waitpb.Wait{Waiter: 2, Holder: 1, Key: keyspace.Txn.Prefix(0)}
	err := newStore(c).Redact(ctx, &lockwait.Deadlock{Chain: []*waitpb.Wait{{Waiter: 1, Holder: 2, Key: keyspace.Txn.Prefix(1), Tag: []byte("tag")}, own}})
	require.Equal(t, &lockwait.Deadlock{Chain: []*waitpb.Wait{{Waiter: 1, Holder: 2}, own}}, err)
}

func TestACommandWithoutARuleIsRefused(t *testing.T) {
	require.ErrorContains(t, newStore(catalogOf(0)).admit(0, &kvrpcpb.FlushRequest{Context: v2}), "no rule")
}

func TestAnOpenEndNeedsTheLastRegion(t *testing.T) {
	s, r := newStore(catalogOf(0)), keyspace.Raw.Range(0)
	all := &kvrpcpb.RawDeleteRangeRequest{Context: v2, StartKey: r.Start, EndKey: r.End}
	require.NoError(t, s.admit(0, all))
	s.o.Region = func(uint64) *metapb.Region {
		return &metapb.Region{StartKey: mvcc.EncodeKey(r.Start), EndKey: mvcc.EncodeKey(append(r.Start, 'm'))}
	}
	require.ErrorContains(t, s.admit(0, all), "give an upper bound")
}
