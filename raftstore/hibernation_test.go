package raftstore_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore"
)

// sleepy are stores whose region sleeps.
func sleepy(t *testing.T) *manual {
	t.Helper()
	m := newManual(t, 3)
	m.config.HibernateAfter = 10 * m.config.TickInterval
	m.config.SplitCheckInterval = 2 * m.config.TickInterval // a region is measured before it sleeps
	m.boot()
	m.tick(40)
	for _, n := range m.nodes {
		require.True(t, n.status().Asleep, "store %d", n.id)
	}
	return m
}

// count counts the messages that are not for a region, and those that are.
func (m *manual) count(ticks int) (signs, others int) {
	m.onWire = func(message *raft_serverpb.RaftMessage) {
		if message.RegionId == 0 {
			signs++
		} else {
			others++
		}
	}
	defer func() { m.onWire = nil }()
	m.tick(ticks)
	return signs, others
}

func TestASleepingRegionIsSilent(t *testing.T) {
	m := sleepy(t)
	writes := m.nodes[0].store.Status().Counters.LogWrites
	signs, others := m.count(100)
	require.Zero(t, others)
	require.Equal(t, 100/m.config.HeartbeatTicks*2*2*3, signs, "pings and answers, both ways, between each two stores")
	require.Equal(t, writes, m.nodes[0].store.Status().Counters.LogWrites)
}

func TestAReadWakesNobodyAndAWriteDoes(t *testing.T) {
	m := sleepy(t)
	n := m.nodes[0]
	read := func() (shown bool) {
		n.store.SubmitRead(firstRef, raftstore.Read{}, func(view *raftstore.Snapshot, err error) {
			require.NoError(t, err)
			view.Close()
			shown = true
		})
		m.run()
		return shown
	}
	before := n.store.Status().Counters
	for range 20 {
		_, others := m.count(5)
		require.Zero(t, others)
		require.True(t, read())
	}
	after := n.store.Status().Counters
	require.EqualValues(t, 20, after.LeaseReads-before.LeaseReads)
	require.Zero(t, after.ReadRounds-before.ReadRounds)
	require.True(t, n.status().Asleep)

	w := n.submit(put("k", "v"))
	m.run()
	require.Equal(t, answer{given: true}, *w, "without a tick")
	require.False(t, n.status().Asleep)
	m.tick(40)
	require.True(t, n.status().Asleep, "idle again")
	require.EqualValues(t, n.status().Applied, m.nodes[2].status().Applied)
}

// A replica read at a sleeping follower is answered, too.
func TestASleepingFollowerReads(t *testing.T) {
	m := sleepy(t)
	shown := false
	m.nodes[1].store.SubmitRead(replicaRef, raftstore.Read{}, func(view *raftstore.Snapshot, err error) {
		require.NoError(t, err)
		view.Close()
		shown = true
	})
	m.tick(1)
	require.True(t, shown)
}

// A read that waits for a lost leader does not keep its follower asleep.
func TestASleepingFollowerWithAReadElects(t *testing.T) {
	m := sleepy(t)
	m.lost = func(message *raft_serverpb.RaftMessage) bool {
		return message.FromPeer.StoreId == 1 || message.ToPeer.StoreId == 1
	}
	var answer error
	m.nodes[1].store.SubmitRead(replicaRef, raftstore.Read{}, func(_ *raftstore.Snapshot, err error) { answer = err })
	m.tick(10 * m.config.ElectionTicksMax)
	require.True(t, m.nodes[1].status().Leads || m.nodes[2].status().Leads)
	require.Error(t, answer)
}

// The lease of a sleeping leader stands on the answers of a quorum of the stores:
// it is over before the others elect, and they do within bounded time.
func TestASleepingLeaderThatIsCutOffHasNoLease(t *testing.T) {
	m := sleepy(t)
	cut := uint64(1)
	m.lost = func(message *raft_serverpb.RaftMessage) bool {
		return message.FromPeer.StoreId == cut || message.ToPeer.StoreId == cut
	}
	byLease := func() bool {
		served := m.nodes[0].store.Status().Counters.LeaseReads
		m.nodes[0].store.SubmitRead(firstRef, raftstore.Read{}, func(view *raftstore.Snapshot, err error) {
			if view != nil {
				view.Close()
			}
		})
		m.run()
		return m.nodes[0].store.Status().Counters.LeaseReads > served
	}
	require.True(t, byLease())
	elected := func() bool { return m.nodes[1].status().Leads || m.nodes[2].status().Leads }
	leased, ticks := 0, 0
	for ; !elected(); ticks++ {
		require.Less(t, ticks, m.config.ElectionTicks+m.config.ElectionTicksMax+5, "nobody is elected")
		if byLease() {
			leased = ticks
		}
		m.tick(1)
	}
	require.Less(t, time.Duration(leased)*m.config.TickInterval.Std(), m.config.Lease.Std()+time.Millisecond)
	require.False(t, byLease(), "another store leads")

	m.lost = nil
	m.tick(60)
	for _, n := range m.nodes {
		require.True(t, n.status().Asleep, "store %d", n.id)
	}
	require.False(t, m.nodes[0].status().Leads)
}

// A member whose store is away does not keep the others awake, and is caught up
// when it comes back.
func TestAGroupSleepsWithoutAStoreThatIsAway(t *testing.T) {
	m := sleepy(t)
	away := uint64(3)
	m.lost = func(message *raft_serverpb.RaftMessage) bool {
		return message.FromPeer.StoreId == away || message.ToPeer.StoreId == away
	}
	w := m.nodes[0].submit(put("k", "v"))
	m.tick(80)
	require.Equal(t, answer{given: true}, *w)
	require.True(t, m.nodes[0].status().Asleep)
	require.True(t, m.nodes[1].status().Asleep)
	require.Less(t, m.nodes[2].status().Applied, m.nodes[0].status().Applied)

	m.lost = nil
	m.tick(80)
	require.Equal(t, m.nodes[0].status().Applied, m.nodes[2].status().Applied)
	for _, n := range m.nodes {
		require.True(t, n.status().Asleep, "store %d", n.id)
	}
}

// A store that was restarted leads its sleeping regions no more; the others notice.
func TestARestartedStoreWakesWhatFollowedIt(t *testing.T) {
	m := sleepy(t)
	n := m.nodes[0]
	require.NoError(t, n.store.Close(t.Context()))
	require.NoError(t, n.log.Close())
	n.store = nil
	m.tick(2)
	require.NoError(t, m.open(n))
	m.tick(m.config.ElectionTicks + m.config.ElectionTicksMax + 5)
	leaders := 0
	for _, n := range m.nodes {
		if n.status().Leads {
			leaders++
		}
	}
	require.Equal(t, 1, leaders)
	m.tick(60)
	for _, n := range m.nodes {
		require.True(t, n.status().Asleep, "store %d", n.id)
	}
}

// A store that has stopped trusting the leader, and trusts it again, does not extend a
// lease that began before.
func TestAnotherTrustIsAnotherLease(t *testing.T) {
	m := sleepy(t)
	// Store 2 and 3 do not hear store 1 for so long that they give it up; their
	// peers wake. What they then tell store 1 must not bring its lease back.
	m.lost = func(message *raft_serverpb.RaftMessage) bool { return message.FromPeer.StoreId == 1 }
	m.tick(m.config.ElectionTicks + 1)
	require.False(t, m.nodes[1].status().Asleep)
	require.False(t, m.nodes[2].status().Asleep)
	// From now on only signs get through, and the region's own messages do not.
	m.lost = func(message *raft_serverpb.RaftMessage) bool {
		return message.RegionId != 0 && (message.FromPeer.StoreId == 1 || message.ToPeer.StoreId == 1)
	}
	for range 2 * m.config.ElectionTicksMax {
		m.tick(1)
		before := m.nodes[0].store.Status().Counters.LeaseReads
		m.nodes[0].store.SubmitRead(firstRef, raftstore.Read{}, func(view *raftstore.Snapshot, err error) {
			if view != nil {
				view.Close()
			}
		})
		m.run()
		require.Equal(t, before, m.nodes[0].store.Status().Counters.LeaseReads)
	}
}

// R16: no leader, asleep or not, answers by lease when another has been elected,
// whatever the network does and however the clocks differ within the drift.
//
// Method: a region that falls asleep as soon as it can; now and then a link loses the pings
// or the messages of the region, or holds them back, in one direction; clocks tick
// unevenly; at every step every leader is asked for a read.
func TestNoLeaseBesideANewerLeader(t *testing.T) {
	first, last := uint64(1), 4**seedsFlag
	if *seedFlag != 0 {
		first, last = *seedFlag, *seedFlag
	}
	slept, elected := 0, uint64(0)
	for seed := first; seed <= last; seed++ {
		a := newAdversary(t, seed)
		for range 4000 {
			a.step()
		}
		slept += a.slept
		elected += a.m.nodes[0].status().Term
	}
	t.Logf("%d reads by lease of a sleeping region, %d terms", slept, elected)
	require.NotZero(t, slept)
}

type adversary struct {
	t     *testing.T
	seed  uint64
	m     *manual
	rng   *rand.Rand
	steps int
	ticks [3]float64 // when a store ticks next, in steps
	pace  [3]float64 // steps between two ticks of a store
	links map[link3]weather
	held  []heldMessage
	slept int
}

type link3 struct {
	from, to uint64
	signs    bool
}

type weather struct {
	until       int // step at which it is over
	loss, delay int // per cent; steps
}

type heldMessage struct {
	message *raft_serverpb.RaftMessage
	due     int
}

// stepsPerTick divides a tick of the middle clock.
const stepsPerTick = 4

func newAdversary(t *testing.T, seed uint64) *adversary {
	a := &adversary{t: t, seed: seed, m: newManual(t, 3), rng: rand.New(rand.NewPCG(seed, 9)), links: map[link3]weather{}}
	a.m.config.HibernateAfter = a.m.config.TickInterval
	a.m.config.SplitCheckInterval = a.m.config.TickInterval
	a.m.config.HeartbeatTicks = 1 + a.rng.IntN(5)
	a.m.boot()
	for i := range a.pace {
		a.pace[i] = stepsPerTick * (0.91 + 0.18*a.rng.Float64())
	}
	return a
}

func (a *adversary) step() {
	a.steps++
	a.m.now = a.m.now.Add(a.m.config.TickInterval.Std() / stepsPerTick)
	if a.rng.IntN(100) == 0 {
		a.change()
	}
	for i, n := range a.m.nodes {
		if float64(a.steps) >= a.ticks[i] {
			a.ticks[i] = float64(a.steps) + a.pace[i]
			n.store.Tick()
		}
	}
	if a.rng.IntN(400) == 0 {
		a.m.nodes[a.rng.IntN(3)].submit(put("k", "v"))
	}
	for moved := true; moved; {
		moved = false
		for _, n := range a.m.nodes {
			moved = n.store.Step() || moved
		}
		for _, message := range a.m.wire {
			a.post(message)
		}
		a.m.wire = nil
		moved = a.deliver() || moved
	}
	a.look()
}

// change makes other weather on one link, or on all from a store, to it or both;
// for signs, for messages of the region, or both.
func (a *adversary) change() {
	out := weather{until: a.steps + a.rng.IntN(80*stepsPerTick), loss: a.rng.IntN(3) * 50, delay: a.rng.IntN(40 * stepsPerTick)}
	in := weather{until: out.until, loss: a.rng.IntN(3) * 50, delay: a.rng.IntN(40 * stepsPerTick)}
	at, where, what := uint64(1+a.rng.IntN(3)), a.rng.IntN(4), a.rng.IntN(5)
	other := 1 + (at+uint64(a.rng.IntN(2)))%3
	for id := uint64(1); id <= 3; id++ {
		for _, signs := range []bool{false, true} {
			if id == at || where == 0 && id != other || what == 1 && signs || what == 2 && !signs {
				continue
			}
			if where != 1 {
				a.links[link3{at, id, signs}] = out
			}
			if where == 1 || where == 3 {
				a.links[link3{id, at, signs}] = in
			}
		}
	}
}

// post loses a message, or lets it travel.
func (a *adversary) post(message *raft_serverpb.RaftMessage) {
	w := a.links[link3{message.FromPeer.StoreId, message.ToPeer.StoreId, message.RegionId == 0}]
	due := a.steps
	if w.until > a.steps {
		if a.rng.IntN(100) < w.loss {
			return
		}
		due += a.rng.IntN(w.delay + 1)
	}
	a.held = append(a.held, heldMessage{message, due})
	if a.rng.IntN(100) == 0 {
		a.held = append(a.held, heldMessage{clone(message), due + a.rng.IntN(10*stepsPerTick)})
	}
}

func (a *adversary) deliver() (did bool) {
	kept := a.held[:0]
	var now []*raft_serverpb.RaftMessage
	for _, h := range a.held {
		if h.due <= a.steps {
			now = append(now, h.message)
		} else {
			kept = append(kept, h)
		}
	}
	a.held = kept
	for _, message := range now {
		_ = a.m.nodes[message.ToPeer.StoreId-1].store.HandleRaftMessage(message) // refused: lost
	}
	return len(now) > 0
}

// look asks every store that believes to lead for a read, and sees how it is served.
func (a *adversary) look() {
	newest := uint64(0)
	for _, n := range a.m.nodes {
		if s := n.status(); s.Leads {
			newest = max(newest, s.Term)
		}
	}
	for _, n := range a.m.nodes {
		s := n.status()
		if !s.Leads {
			continue
		}
		before := n.store.Status().Counters.LeaseReads
		n.store.SubmitRead(firstRef, raftstore.Read{}, func(view *raftstore.Snapshot, err error) {
			if view != nil {
				view.Close()
			}
		})
		if s.Asleep { // it may renew the lease
			n.store.Step()
		}
		if n.store.Status().Counters.LeaseReads == before {
			continue
		}
		if s.Asleep {
			a.slept++
		}
		require.Equal(a.t, newest, s.Term, "seed %d, step %d: store %d reads by lease", a.seed, a.steps, n.id)
	}
}

// An answer that comes late tells how things were when the sign was sent.
func TestALateAnswerRenewsNothing(t *testing.T) {
	m := sleepy(t)
	var late []*raft_serverpb.RaftMessage
	m.lost = func(message *raft_serverpb.RaftMessage) bool {
		if message.ToPeer.StoreId == 1 && message.Message.MsgType == eraftpb.MessageType_MsgHeartbeatResponse {
			late = append(late, clone(message))
			return true
		}
		return false
	}
	m.tick(m.config.HeartbeatTicks)
	require.NotEmpty(t, late)
	m.lost = func(message *raft_serverpb.RaftMessage) bool { return message.FromPeer.StoreId == 1 }
	m.tick(m.config.ElectionTicks - m.config.HeartbeatTicks - 1) // not yet enough for store 1 to notice that it is alone
	for _, message := range late {
		require.NoError(t, m.nodes[0].store.HandleRaftMessage(message))
	}
	before := m.nodes[0].store.Status().Counters.LeaseReads
	m.nodes[0].store.SubmitRead(firstRef, raftstore.Read{}, func(view *raftstore.Snapshot, err error) {
		if view != nil {
			view.Close()
		}
	})
	m.run()
	require.Equal(t, before, m.nodes[0].store.Status().Counters.LeaseReads)
}

// A store is down for a while, and the transport of the leader's store says so. When
// it is back, the idle region sleeps again.
func TestSleepsAgainAfterAFollowerWasAway(t *testing.T) {
	m := sleepy(t)
	n := m.nodes[2]
	require.NoError(t, n.store.Close(t.Context()))
	require.NoError(t, n.log.Close())
	n.store = nil
	for range 60 {
		m.nodes[0].store.ReportUnreachable(3)
		m.tick(1)
	}
	require.NoError(t, m.open(n))
	m.tick(2000)
	for _, n := range m.nodes {
		require.True(t, n.status().Asleep, "store %d", n.id)
	}
}

func TestASleepingRegionIsReportedSeldom(t *testing.T) {
	m := newSplitting(t, 3).boot()
	m.tick(2000)
	before := len(m.ids.regions)
	m.tick(int(m.config.SleepHeartbeatInterval.Std() / m.config.TickInterval.Std()))
	require.LessOrEqual(t, len(m.ids.regions)-before, 2)
}

// The leader of a sleeping region has heard nobody for long, and misses nobody.
func TestASleepingRegionKeepsAMajorityThatAnswers(t *testing.T) {
	for name, ticks := range map[string]int{"at once": 0, "after it has fallen asleep again": 60} {
		t.Run(name, func(t *testing.T) {
			m := sleepy(t)
			leader := m.nodes[0]
			m.cut[3] = true
			m.tick(ticks)
			require.True(t, leader.status().Asleep)
			for range 2 {
				m.refuseChange(leader, changePeer(removePeer, 102, 2), "only 1 of 2 voters would answer")
			}
			m.change(leader, removePeer, 103, 3)
			m.write(leader, "k", "v")
		})
	}
}

func TestALearnerThatHasJustDiedGetsNoVote(t *testing.T) {
	m := newManual(t, 2).withSnapshots().bootOn(1)
	leader := m.nodes[0]
	m.change(leader, addLearner, 22, 2)
	m.cut[2] = true
	m.refuseChange(leader, changePeer(addVoter, 22, 2), "only 1 of 2 voters would answer")
	m.write(leader, "k", "v")
}
