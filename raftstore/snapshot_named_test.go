package raftstore_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/snap"
)

// lateSnapshot lets a snapshot of region 1 be offered to store to, keeps the offer
// and fails its sending.
func (m *manual) lateSnapshot(to uint64) *raft_serverpb.RaftMessage {
	m.t.Helper()
	var offered *raft_serverpb.RaftMessage
	m.onOffer = func(message *raft_serverpb.RaftMessage) error {
		if message.RegionId == 1 && message.ToPeer.StoreId == to {
			if offered == nil {
				offered = clone(message)
			}
			return errors.New("the network is slow")
		}
		return nil
	}
	m.cut[to] = false
	m.await("a snapshot is offered", func() bool { return offered != nil })
	return offered
}

// deliverLate sends the file of an offer, with something in between.
func (m *manual) deliverLate(offer *raft_serverpb.RaftMessage, between func()) error {
	decoded, err := apply.DecodeSnapshot(offer.Message.Snapshot)
	require.NoError(m.t, err)
	sender, to := m.nodes[offer.FromPeer.StoreId-1], m.nodes[offer.ToPeer.StoreId-1]
	h, _ := sender.snapshots.Find(1, decoded.Manifest.Index)
	require.NotNil(m.t, h)
	require.Equal(m.t, decoded.Manifest.Key, h.Manifest().Key)
	defer h.Release()
	return sender.snapshots.Send(m.t.Context(), h, to.id, func(ctx context.Context) (snap.SendStream, int64, error) {
		in, err := to.store.AcceptSnapshot(ctx, clone(offer))
		if err != nil {
			return nil, 0, &snap.Refused{Err: err}
		}
		return &slowStream{&directStream{m, in}, between}, in.Have(), nil
	})
}

// slowStream has something happen when all chunks are there.
type slowStream struct {
	*directStream
	between func()
}

func (s *slowStream) CloseAndRecv() error {
	s.between()
	return s.directStream.CloseAndRecv()
}

// S5: a snapshot of a wide region is on its way while the region is split, and the
// store gets a new, smaller region with some of its keys. The late one must not touch
// them: that is checked again when the file is there.
func TestS5ALateWideSnapshotDoesNotCoverANewerRegion(t *testing.T) {
	m := newSplitting(t, 4).withSnapshots().bootOn(3)
	first, fourth := m.nodes[0], m.nodes[3]
	m.write(first, "a", "old")
	m.write(first, "z", "old")
	m.cut[4] = true
	m.change(first, addLearner, 44, 4)
	wide := m.lateSnapshot(4)

	err := m.deliverLate(wide, func() {
		m.split(first, first.store.Regions()[0], "m")
		m.await("the new region on store 4", func() bool { return len(fourth.store.Regions()) == 1 })
		require.Equal(t, answer{given: true}, *m.putTo("a", "new"))
		m.tick(5)
		require.Equal(t, "new", engineGet(t, fourth.engine, "a"))
	})
	require.ErrorAs(t, err, new(*raftstore.SnapshotRefused))
	require.ErrorContains(t, err, "it overlaps region")
	_, err = fourth.store.AcceptSnapshot(t.Context(), wide)
	require.ErrorAs(t, err, new(*raftstore.SnapshotRefused), "and at the offer")
	m.tick(5)
	require.Equal(t, "new", engineGet(t, fourth.engine, "a"))

	m.onOffer = nil
	m.await("both regions", func() bool { return fourth.shape() == first.shape() })
	m.tick(20)
	require.Equal(t, dumpRegion(t, first.engine), dumpRegion(t, fourth.engine))
}

// S6: a snapshot that jumps over a split leaves nothing of what the region has lost, as
// long as no other region has it.
func TestS6ANarrowerSnapshotLeavesNoRows(t *testing.T) {
	m := newSplitting(t, 3).withSnapshots().boot()
	third := m.nodes[2]
	require.Equal(t, answer{given: true}, *m.putTo("a", "left"))
	require.Equal(t, answer{given: true}, *m.putTo("z", "right"))
	m.tick(3)
	require.Equal(t, "left", engineGet(t, third.engine, "a"))
	m.cut[3] = true
	m.split(m.nodes[0], m.nodes[0].store.Regions()[0], "m")
	m.tick(3)
	for i := range 64 {
		require.Equal(t, answer{given: true}, *m.putTo(fmt.Sprintf("z%02d", i), strings.Repeat("z", 300)))
		if i%8 == 7 {
			require.NoError(t, m.nodes[0].engine.Flush(context.Background()))
			m.tick(10)
		}
	}
	m.lost = func(message *raft_serverpb.RaftMessage) bool {
		return message.RegionId != 1 && message.ToPeer.StoreId == 3
	}
	m.cut[3] = false
	m.await("region 1 on store 3", func() bool { return third.shape() == "[m,)@2 " })
	m.tick(5)
	require.Equal(t, "absent", engineGet(t, third.engine, "a"), "a row that belongs to no region here")
	require.Equal(t, "right", engineGet(t, third.engine, "z"))
	m.lost = nil
	m.await("both regions", func() bool { return third.shape() == m.nodes[0].shape() })
	m.tick(5)
	require.Equal(t, dumpRegion(t, m.nodes[0].engine), dumpRegion(t, third.engine))
}

// S16: the sender has not heard that its snapshot arrived, and sends it again while it
// is being installed.
func TestS16ASnapshotThatComesTwiceIsInstalledOnce(t *testing.T) {
	m := newManual(t, 3).withSnapshots().boot()
	m.missMuch(64, 300)
	third := m.nodes[2]
	offer := m.lateSnapshot(3)
	nothing := func() {}
	require.NoError(t, m.deliverLate(offer, nothing))
	require.ErrorAs(t, m.deliverLate(offer, nothing), new(*raftstore.SnapshotRefused))
	m.onOffer = nil
	m.await("the install", func() bool { return third.store.Status().Counters.Installs > 0 })
	require.NoError(t, third.engine.Flush(t.Context()))
	m.tick(20)
	require.EqualValues(t, 1, third.store.Status().Counters.Installs)
	require.False(t, third.store.Reserves(1))
	require.Equal(t, dumpRegion(t, m.nodes[0].engine), dumpRegion(t, third.engine))
}

// A snapshot arrives, and neither its sender nor the leader hears of that. No client writes
// any more, so the next one is the same and is refused; the leader learns all the same.
func TestALeaderThatMissedTheEndOfASnapshotLearnsOfIt(t *testing.T) {
	m := newManual(t, 3).withSnapshots().boot()
	m.missMuch(64, 300)
	third := m.nodes[2]
	offer := m.lateSnapshot(3)
	m.lost = func(r *raft_serverpb.RaftMessage) bool { return r.FromPeer.StoreId == 3 }
	require.NoError(t, m.deliverLate(offer, func() {}))
	m.await("the install", func() bool { return third.store.Status().Counters.Installs > 0 })
	require.NoError(t, third.engine.Flush(t.Context()))
	m.tick(20)
	m.lost, m.onOffer = nil, nil
	m.tick(4 * int(m.config.HibernateAfter.Std()/m.config.TickInterval.Std()))
	require.True(t, m.nodes[0].status().Asleep, "it knows that all have everything")
	require.Equal(t, dumpRegion(t, m.nodes[0].engine), dumpRegion(t, third.engine))
}

// S7: a view that is taken for a snapshot shows all that its index says, also what
// was applied in the same round and not yet written.
func TestS7ASnapshotHoldsWhatIsStaged(t *testing.T) {
	m := newManual(t, 3).withSnapshots().boot()
	m.missMuch(64, 300)
	leader := m.nodes[0]
	leader.lags = true
	m.cut[3] = false
	var asked []*answer
	for i := range 20 { // the request for a view ends up among them
		asked = append(asked, leader.submit(put(fmt.Sprintf("staged%02d", i), "v")))
		m.tick(1)
	}
	leader.lags = false
	m.lost = func(message *raft_serverpb.RaftMessage) bool {
		return message.ToPeer.StoreId == 3 && len(message.Message.GetEntries()) > 0 // nothing but the snapshot
	}
	m.await("the snapshot", func() bool { return m.nodes[2].store.Status().Counters.Installs > 0 })
	m.run()
	applied := m.nodes[2].status().Applied
	require.Greater(t, applied, uint64(72), "the index is behind some of the staged writes")
	m.lost = nil
	m.tick(20)
	for _, a := range asked {
		require.Equal(t, answer{given: true}, *a)
	}
	require.Equal(t, dumpRegion(t, leader.engine), dumpRegion(t, m.nodes[2].engine))
}

// S8: a snapshot that arrives when its time is over changes nothing.
func TestS8AnOldSnapshotIsRefused(t *testing.T) {
	m := newManual(t, 3).withSnapshots().boot()
	m.missMuch(64, 300)
	late := m.lateSnapshot(3)
	for i := range 40 { // a newer one
		m.write(m.nodes[0], key(i), "newer")
	}
	m.onOffer = nil
	m.await("caught up", m.caughtUp)
	_, err := m.nodes[2].store.AcceptSnapshot(t.Context(), late)
	require.ErrorAs(t, err, new(*raftstore.SnapshotRefused))
	m.tick(5)
	require.EqualValues(t, 1, m.nodes[2].store.Status().Counters.Installs)
	require.Equal(t, dumpRegion(t, m.nodes[0].engine), dumpRegion(t, m.nodes[2].engine))
}

// S9: a replica gets the same configuration from a snapshot as from the entries, at once
// and after a restart.
func TestS9TheConfigurationOfASnapshotIsThatOfTheEntries(t *testing.T) {
	m := newManual(t, 4).withSnapshots().bootOn(3)
	first, third := m.nodes[0], m.nodes[2]
	m.cut[3] = true
	m.change(first, addLearner, 44, 4)
	m.changeWithout(first, addVoter, 44, 4)
	m.change(first, removePeer, 102, 2)
	m.missMuch(64, 300)
	m.cut[3] = false
	m.await("caught up", m.caughtUp)
	require.EqualValues(t, 1, third.store.Status().Counters.Installs)
	require.Equal(t, first.region(), third.region())
	for range 2 {
		require.Equal(t, first.region(), third.region())
		// Without store 1 the other two are a quorum only of the new members.
		m.cut[1] = true
		m.await("a leader among the new members", func() bool { return third.status().Leads || m.nodes[3].status().Leads })
		m.cut[1] = false
		m.tick(10)
		m.restart(third, true)
		m.tick(30)
	}
}

// While the rows of a region are replaced its further entries wait, no request reads the
// rows, and the store's other regions go on.
func TestTheEntriesOfARegionWaitForItsInstall(t *testing.T) {
	m := newSplitting(t, 3).withSnapshots().boot()
	m.split(m.nodes[0], m.nodes[0].store.Regions()[0], "a")
	m.run()
	m.missMuch(64, 300) // in region 1, which begins at "a"
	third := m.nodes[2]
	m.cut[3] = false
	m.await("a snapshot has arrived", func() bool {
		third.idles = third.snapshots.Status().Files != nil
		return third.idles
	})
	m.tick(5)
	before := third.statusOf(1).Applied
	require.Equal(t, answer{given: true}, *m.putTo("k", "behind the snapshot"))
	require.Equal(t, answer{given: true}, *m.putTo("A", "elsewhere"))
	m.tick(10)
	require.Equal(t, before, third.statusOf(1).Applied)
	require.Greater(t, third.statusOf(1).Committed, before)
	require.Equal(t, "elsewhere", engineGet(t, third.engine, "A"))
	require.Equal(t, "absent", engineGet(t, third.engine, "k"))
	ref := third.refOf(1)
	ref.Replica = true
	_, err := m.read(third, ref, "k")
	require.ErrorAs(t, err, new(*region.NotLeader))

	third.idles = false
	m.tick(3)
	require.Equal(t, "behind the snapshot", engineGet(t, third.engine, "k"))
	value, err := m.read(third, ref, "k")
	require.NoError(t, err)
	require.Equal(t, "behind the snapshot", value)
}

// A stream that breaks is followed by one that goes on where it was.
func TestABrokenStreamIsResumed(t *testing.T) {
	m := newManual(t, 3).withSnapshots().boot()
	m.missMuch(64, 300)
	chunks := 0
	m.onChunk = func() error {
		if chunks++; chunks%7 == 0 {
			return errors.New("the network is gone")
		}
		return nil
	}
	m.cut[3] = false
	m.await("caught up", m.caughtUp)
	require.EqualValues(t, 1, m.nodes[2].store.Status().Counters.Installs)
	require.Less(t, chunks, 40, "20 KiB in chunks of 1000 bytes, and a few more")
}

// A replica whose received file is damaged before it is installed is quarantined, and the
// rest of the store is not; also when that is found after a restart.
func TestADamagedFilePutsTheReplicaOutOfService(t *testing.T) {
	for name, restarted := range map[string]bool{"at once": false, "after a restart": true} {
		t.Run(name, func(t *testing.T) {
			m := newSplitting(t, 3).withSnapshots().boot()
			m.split(m.nodes[0], m.nodes[0].store.Regions()[0], "a")
			m.run()
			m.missMuch(64, 300)
			third := m.nodes[2]
			m.cut[3] = false
			m.await("a snapshot has arrived", func() bool {
				third.idles = third.snapshots.Status().Files != nil
				return third.idles
			})
			m.tick(2)
			file := third.snapshots.Status().Files[0]
			require.NoError(t, third.disk.Flip("snap/"+file.Name, file.Bytes/2, 3))
			if restarted {
				m.restart(third, false)
			}
			third.idles = false
			m.tick(30)
			require.NoError(t, third.store.Failure())
			require.Contains(t, third.statusOf(1).Quarantined, "corrupt")
			require.Equal(t, answer{given: true}, *m.putTo("A", "elsewhere"))
			m.tick(3)
			require.Equal(t, "elsewhere", engineGet(t, third.engine, "A"))
			require.Equal(t, answer{given: true}, *m.putTo("k", "by the others"))
		})
	}
}

// neverDurable is an engine that makes nothing durable.
type neverDurable struct{ engine.Engine }

func (*neverDurable) Flush(context.Context) error { return nil }

// A replica that is removed while the mark of its install is still there comes back as
// one that was removed.
func TestARemovalBehindAnInstallSurvivesARestart(t *testing.T) {
	m := newManual(t, 3).withSnapshots()
	third := m.nodes[2]
	third.wrap = func(e engine.Engine) engine.Engine { return &neverDurable{e} }
	m.boot()
	m.missMuch(64, 300)
	m.lost = func(r *raft_serverpb.RaftMessage) bool { return r.IsTombstone }
	m.cut[3] = false
	m.await("the install", m.caughtUp)
	m.nodes[0].lags = true // it goes on speaking to whom it has removed
	m.nodes[0].admin(changePeer(removePeer, 103, 3))
	m.await("it knows", func() bool { return len(third.region().GetPeers()) == 2 })
	log, _ := third.log.Region(1)
	require.NotNil(t, log.State(peer.IntentMark), "the engine has made nothing durable")
	m.reopen(third)
	require.Len(t, third.store.Status().Regions, 1)
}
