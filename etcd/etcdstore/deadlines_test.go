package etcdstore

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

// stoppedClock moves only when the test sets it. It also gives timestamps their time.
type stoppedClock struct {
	zero    time.Time
	seconds atomic.Int64
	stepped atomic.Int64 // the seconds by which timestamps are ahead of the monotonic clock
}

func (c *stoppedClock) now() time.Time {
	return c.zero.Add(time.Duration(c.seconds.Load()) * time.Second)
}

func (c *stoppedClock) timeOf(client.Timestamp) int64 {
	return c.now().UnixMilli() + 1000*c.stepped.Load()
}

// manual returns a store that uses the clock. Its host's date is wrong by dateError.
func (c *stoppedClock) manual(r *rig, dateError time.Duration) *testStore {
	s := r.manual()
	s.expiry.now, s.expiry.timeOf = func() time.Time { return c.now().Add(dateError) }, c.timeOf
	s.expiry.ignoresDelays = true
	return s
}

func newStoppedClock() *stoppedClock { return &stoppedClock{zero: time.Now().Add(time.Hour)} }

// startTwo returns a sequencer and another store, which are not connected.
func startTwo(t *testing.T) (a, b *testStore, clock *stoppedClock) {
	r, clock := start(t), newStoppedClock()
	return clock.manual(r, 0).takeOver(), clock.manual(r, 0), clock
}

// expireNow ends the leases that are due, without regard to the delays of a slow machine.
func (s *testStore) expireNow() {
	s.expiry.mu.Lock()
	s.expiry.availability = availability{}
	s.expiry.mu.Unlock()
	require.NoError(s.t, s.expireLeases(s.t.Context(), nil))
}

// count returns the number of leases with a reserve.
func (t *deadlines) count() (reserved int) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, d := range t.leases {
		if d.reserved {
			reserved++
		}
	}
	return reserved
}

// secondsLeft undoes the rounding of LeaseTimeToLive, and returns 0 for a lease that has ended.
func (s *testStore) secondsLeft(id int64) int64 {
	return must(s.LeaseTimeToLive(s.t.Context(), &pb.LeaseTimeToLiveRequest{ID: id})).TTL + 1
}

// The package comment tells this story.
func TestWorkedExample(t *testing.T) {
	a, b, clock := startTwo(t)
	id := a.grant(10)
	a.fill(1, id)

	clock.seconds.Store(8)
	before := a.latest().index
	require.EqualValues(t, 10, a.renew(id))
	require.Equal(t, before, a.latest().index)

	clock.seconds.Store(9)
	require.NoError(t, b.takeOver().inheritLeases(t.Context()))

	clock.seconds.Store(17)
	require.EqualValues(t, 2, b.secondsLeft(id))
	require.EqualValues(t, 10, b.renew(id))

	clock.seconds.Store(22)
	a.expireNow()
	require.Zero(t, a.deadlines.count())
	require.EqualValues(t, 5, b.secondsLeft(id))

	clock.seconds.Store(23)
	require.EqualValues(t, 10, a.renew(id))
	require.EqualValues(t, 10, b.secondsLeft(id))
	require.Equal(t, 1, b.deadlines.count(), "the reserve stays")

	clock.seconds.Store(37)
	b.expireNow()
	require.Nil(t, a.get("k0000"))
	require.Zero(t, a.renew(id))
}

func TestDeposedSequencerRenewsThroughTheJournal(t *testing.T) {
	a, b, clock := startTwo(t)
	id := a.grant(10)
	require.NoError(t, b.takeOver().inheritLeases(t.Context()))

	clock.seconds.Store(8)
	require.EqualValues(t, 10, a.renew(id))
	require.EqualValues(t, 10, b.secondsLeft(id))
}

func TestRenewalDuringTheCommitOfAnExpiryFails(t *testing.T) {
	a, _, clock := startTwo(t)
	id := a.grant(10)
	clock.seconds.Store(20)

	st := a.latest()
	a.link.beforeCommit.Store(new(sync.OnceFunc(func() {
		value, _ := st.changed(leaseRow(id))
		if a.deadlines.with(st, must(decodeLease(value)), func(d *deadline) bool { return d.renew(clock.now()) }) {
			t.Error("the lease was renewed in memory")
		}
	})))
	a.expireNow()
	require.Zero(t, a.renew(id))
}

func TestStoredDeadlineCoversEveryRenewal(t *testing.T) {
	a, b, clock := startTwo(t)
	id := a.grant(60)
	before := a.latest().index

	for range 60 {
		clock.seconds.Add(20)
		require.EqualValues(t, 60, a.renew(id))
		require.GreaterOrEqual(t, b.secondsLeft(id), int64(60))
	}
	require.LessOrEqual(t, a.latest().index-before, int64(4))
}

func TestShortTermsDoNotProlongALease(t *testing.T) {
	a, b, clock := startTwo(t)
	id := a.grant(60)

	for _, s := range []*testStore{b, a, b, a} {
		clock.seconds.Add(10)
		s.takeOver().expireNow()
	}
	require.EqualValues(t, 30+maxTimestampLead.Seconds(), a.secondsLeft(id))
}

func TestNoLeaseEndsWhileTheRowsOfLeasesCannotBeRead(t *testing.T) {
	s, _, _ := startTwo(t)
	overdue := lease{ttl: 10, deadline: 1}

	spared := make(chan struct{})
	s.link.beforeGet.Store(new(func() { <-spared }))
	var renewal sync.WaitGroup
	renewal.Go(func() { s.renew(1) })
	defer renewal.Wait()
	defer close(spared)

	wait.Until(t, "leases are spared", func() bool { return s.expiry.spares(overdue) })
}

func TestRenewalsGoAheadOfOtherWrites(t *testing.T) {
	r := start(t)
	id := r.manual().grant(600)
	s, loop := r.stepped(client.Options{})
	large := operations(putOp("k", string(make([]byte, batchBytes))))
	finish := enqueue(s, loop, large, large, large)

	renewed := make(chan Renewed)
	go func() { renewed <- must(s.RenewLeases(t.Context(), []int64{id, 0, id})) }()
	s.awaitWrites(4)
	must(loop.step(t.Context()))
	require.Empty(t, s.queue.writes[urgent])

	finish()
	go loop.run(t.Context()) // a slow commit repeats the renewal
	require.Equal(t, []int64{600, 0, 600}, (<-renewed).TTLs)
}

func TestSlowRenewalWithAReserveIsWrittenOnce(t *testing.T) {
	s, _, clock := startTwo(t)
	id, before := s.grant(2*shortTTL), s.Stats().Commits
	clock.seconds.Add(shortTTL) // on a slow machine, the grant's margin would cover an early renewal

	s.link.beforeCommit.Store(new(func() { clock.seconds.Add(3) }))
	s.renew(id)
	require.Equal(t, before+1, s.Stats().Commits)
}

// If it were one, a slow transaction in every half minute would keep most leases from ending.
func TestSlowEvaluationIsNoOutage(t *testing.T) {
	s, _, clock := startTwo(t)
	clock.seconds.Add(maxGrace)
	must(serveWrite(t.Context(), s.Store, namedRows{}, func(e *evaluation) (struct{}, error) {
		e.batch.entry.arrived = e.batch.entry.arrived.Add(-outage)
		e.extend(lease{id: 1}, maxGrace, 0)
		return struct{}{}, nil
	}))

	overdue := lease{id: 1, ttl: maxGrace, deadline: s.expiry.earliestTime() - outage.Milliseconds()}
	require.True(t, s.expiry.spares(overdue))
	clock.seconds.Add(maxGrace / 2)
	require.False(t, s.expiry.spares(overdue))
}
