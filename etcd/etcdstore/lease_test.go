package etcdstore

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

func (s *testStore) grant(ttl int64) (id int64) {
	return must(s.LeaseGrant(s.t.Context(), &pb.LeaseGrantRequest{TTL: ttl})).ID
}

func (s *testStore) renew(id int64) (ttl int64) {
	return must(s.RenewLeases(s.t.Context(), []int64{id})).TTLs[0]
}

// due returns the leases that are due long after any outage.
func (s *testStore) due() []lease {
	s.latest()
	s.expiry.mu.Lock()
	s.expiry.recovered = time.Time{}
	s.expiry.mu.Unlock()
	return must(s.dueLeases(s.t.Context()))
}

// expireAll ends those leases.
func (s *testStore) expireAll() {
	wait.Until(s.t, "no lease is due", func() bool {
		due := s.due()
		require.NoError(s.t, s.expireLeases(s.t.Context(), nil))
		return len(due) == 0
	})
}

func TestLeaseOfAClosedStoreExpires(t *testing.T) {
	r := start(t)
	first, second := r.manual(), r.open()
	granted := time.Now()
	first.fill(2, first.grant(minTTL))
	first.Close()

	wait.Until(t, "the keys are gone", func() bool { return second.get("k0000") == nil })
	require.GreaterOrEqual(t, time.Since(granted), minTTL*time.Second)
	require.Equal(t, []string{"3 k0000 v>", "3 k0001 v>"}, describe(must(second.eventsFrom(3))))
}

func TestOverdueLease(t *testing.T) {
	r := start(t)
	s := r.manual()
	pass := func(d time.Duration) {
		r.Advance(d)
		s.skew.Add(int64(d))
	}
	id := s.grant(600)
	s.fill(1, id)
	s.foldAndTrim()

	// After an outage its holder gets time to renew it.
	pass(time.Hour)
	s.expiry.noteOutage()
	require.Empty(t, must(s.dueLeases(t.Context())))
	pass(maxGrace * time.Second)
	due := must(s.dueLeases(t.Context()))
	require.Len(t, due, 1)

	// A renewal wins against an expiry that has already found it.
	require.EqualValues(t, 600, s.renew(id))
	require.NoError(t, s.expire(t.Context(), due[0], s.isOverdue))
	require.NotNil(t, s.get("k0000"))

	pass(time.Hour)
	s.expireAll()
	require.Zero(t, s.renew(id))
	s.foldAll()
	for _, prefix := range []byte{etcdrow.Lease, etcdrow.Due, etcdrow.Bound, etcdrow.Key} {
		require.Empty(t, r.rows(prefix))
	}
}

func TestPauseOfTheProcessIsAnOutage(t *testing.T) {
	s, loop := start(t).stepped(client.Options{})
	require.NoError(t, loop.rounds.round(t.Context()))
	overdue := lease{ttl: 600, deadline: 1}

	s.skew.Store(int64(time.Hour))
	require.False(t, s.expiry.spares(overdue))

	s.expiry.lastTick = time.Now().Add(-2 * outage)
	s.expiry.tick()
	require.True(t, s.expiry.spares(overdue))
}

func TestAnotherStoreCompletesALargeRevocation(t *testing.T) {
	r := start(t)
	s, other := r.manual(), r.manual()
	id := s.grant(600)
	filled := s.fill(2*revokeKeys+1, id)
	require.Empty(t, other.due())

	revokePart := func(e *evaluation) (bool, error) { return e.revoke(e.lease(id)), nil }
	require.False(t, must(serveWrite(t.Context(), s.Store, namedRows{}, revokePart)))
	require.Zero(t, s.renew(id))
	require.Equal(t, rpctypes.ErrGRPCLeaseNotFound, errorOf(s.Put(t.Context(), &pb.PutRequest{Key: []byte("k"), Lease: id})))
	require.Len(t, other.due(), 1)

	require.Equal(t, filled+3, must(other.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: id})).Header.Revision)
	require.Empty(t, must(s.Range(t.Context(), allKeys())).Kvs)
}

func TestLeaseWithLargeValues(t *testing.T) {
	s := start(t).manual()
	small, large := s.grant(600), s.grant(600)
	s.fill(3, small)
	for i := range maxWriteBytes>>20 + 1 {
		must(s.Put(t.Context(), &pb.PutRequest{Key: []byte{'a', byte(i)}, Value: make([]byte, 1<<20), Lease: large}))
	}
	s.foldAndTrim()

	// Only a large revocation waits for others.
	require.True(t, s.revokers.TryAcquire(largeRevocations))
	before := must(s.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: small})).Header.Revision
	brief, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	require.Error(t, errorOf(s.LeaseRevoke(brief, &pb.LeaseRevokeRequest{ID: large})))
	require.Equal(t, before, s.latest().revision)

	s.revokers.Release(largeRevocations)
	require.Equal(t, before+3, must(s.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: large})).Header.Revision)
	require.Empty(t, must(s.Range(t.Context(), allKeys())).Kvs)
}

func TestRenewalsDoNotFillTheJournal(t *testing.T) {
	r := start(t)
	s := r.manual()
	id := s.grant(600)
	s.compact(s.put("k", "v"))

	for range 3 {
		for range 10 {
			s.renew(id)
		}
		s.foldAndTrim()
		require.Len(t, r.rows(etcdrow.Journal), 2)
	}
	require.Equal(t, []string{"2 k >v"}, describe(must(r.manual().eventsFrom(2))))
}

func TestUnfoldedLeasesSurviveATrim(t *testing.T) {
	r := start(t)
	s := r.manual()
	s.compact(s.put("k", "v"))
	s.foldAll()
	id := s.grant(600)
	s.grant(600)

	require.NoError(t, s.trimmer.step(t.Context(), s.rebase()))
	require.EqualValues(t, 600, r.manual().renew(id))
}

func TestExpiryDoesNotHoldUpRoundsWithAnUnreadableKey(t *testing.T) {
	r := start(t)
	holder := r.manual()
	holder.fill(1, holder.grant(600))
	holder.foldAll()
	l := must(decodeLease(r.rows(etcdrow.Lease)[0].Value))

	s, loop := r.stepped(client.Options{})
	holder.renew(l.id) // only the key is not in the tail
	require.NoError(t, loop.rounds.round(t.Context()))
	s.link.failGets.Store(true)

	ctx, cancel := context.WithTimeout(t.Context(), wait.Deadline)
	defer cancel()
	require.ErrorContains(t, s.expire(ctx, l, s.isOverdue), "the read has failed", "without a round")
}

func TestSlowRenewalStillGivesTheWholeTime(t *testing.T) {
	r := start(t)
	s := r.manual()
	id := s.grant(600)

	s.link.beforeCommit.Store(new(sync.OnceFunc(func() {
		r.Advance(5 * time.Minute)
		s.skew.Store(int64(5 * time.Minute))
	})))
	require.EqualValues(t, 600, s.renew(id))
	require.Greater(t, must(s.LeaseTimeToLive(t.Context(), &pb.LeaseTimeToLiveRequest{ID: id})).TTL, int64(400))
}

func TestOldEventsDoNotReadAllRenewals(t *testing.T) {
	s := start(t).manual()
	id := s.grant(600)
	first := s.put("k", "a")
	for range 400 {
		s.renew(id)
	}
	s.put("k", "b")
	s.foldAndTrim()

	s.link.scannedRows.Store(0)
	require.Len(t, must(s.eventsFrom(first)), 2)
	require.Less(t, s.link.scannedRows.Load(), int64(100))
}
