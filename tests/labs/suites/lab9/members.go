package lab9

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/sim"
)

// These are the scripts of part 9c.

// checkChanges changes only roles, because the student cannot create or destroy a peer yet.
func checkChanges(t *judge.T, s Solution) {
	c := simulate(t, s, 3, compacting).filled()
	leader, other := c.Leader(low), c.Follower(low)
	oldWrite, oldChange := c.Write(low, "b"), c.Change(low, sim.ToVoter, other.Peer(low))
	c.change(low, sim.ToLearner, other.Peer(low))
	c.CatchUp(low)
	other.Restart()

	c.Logf("some senders have the wrong epoch")
	newer := c.Read(low)
	newer.Epoch.Version++
	for _, command := range []machine.Command{oldWrite, oldChange, newer} {
		leader.Submit(command)
	}
	c.CatchUp(low)

	c.Logf("Raft accepts a second peer on one store, and the descriptor does not")
	leader.Submit(c.Change(low, sim.ToLearner, c.NewPeers(other)[0]))
	c.CatchUp(low)
	c.change(low, sim.ToVoter, other.Peer(low))
	c.CatchUp(low)
	c.Elect(low, other)
	c.Recover()
}

func checkNewPeers(t *judge.T, s Solution) {
	c := simulate(t, s, 5, machine.Config{}).filled()
	for _, store := range c.Stores[3:] {
		p := c.NewPeers(store)[0]
		c.HoldSnapshots = true
		c.change(low, sim.ToLearner, p)
		c.Await("a message to a new peer must create it", func() bool { return store.Replica(low).PeerID == p.Id })
		store.Submit(c.Read(low))
		c.Run(3)
		store.Restart()
		c.Release()
		c.CatchUp(low)
		c.change(low, sim.ToVoter, p)
	}
	c.CatchUp(low)
	c.Elect(low, c.Stores[4])
	c.Recover()
}

func checkRemoval(t *judge.T, s Solution) {
	c := simulate(t, s, 3, compacting).filled()
	leader, victim := c.Leader(low), c.Follower(low)
	late := &machine.Message{
		Region: low, From: leader.Peer(low), To: victim.Peer(low), Epoch: region.EpochOf(c.Region(low)),
		Raft: &eraftpb.Message{MsgType: eraftpb.MessageType_MsgHeartbeat, Term: leader.Status(low).Term},
	}

	c.Logf("a peer gets its removal, and more entries in the same Ready and in the next")
	leader.Pause(machine.Applier)
	victim.Pause(machine.Applier)
	victim.Pause(machine.RaftWorker)
	leader.Submit(c.Change(low, sim.Remove, victim.Peer(low)))
	leader.Submit(c.Write(low, "b"))
	c.Run(3)
	victim.Resume(machine.RaftWorker)
	c.Run(3)
	leader.Submit(c.Write(low, "d"))
	c.Run(3)
	c.Recover()

	c.Logf("a message to the destroyed peer arrives late")
	c.Inject(late)
	victim.Submit(c.Read(low))
	c.Settle()
	victim.Restart()
	c.Inject(late)

	c.Logf("the store gets a new peer of the region")
	c.change(low, sim.ToLearner, c.NewPeers(victim)[0])
	c.CatchUp(low)
	c.Inject(late)
	c.Recover()
}

func checkMissedRemoval(t *judge.T, s Solution) {
	c := simulate(t, s, 4, asking).filled()
	// remove removes the leader behind its back, while it has proposals and its applier has tasks.
	remove := func() *sim.Store {
		c.IgnoreLookups = true
		victim := c.Leader(low)
		victim.Pause(machine.Applier)
		victim.Submit(c.Write(low, "b"))
		c.Run(3)
		victim.Isolate()
		victim.Submit(c.Write(low, "d"))
		c.change(low, sim.Remove, victim.Peer(low))
		return victim
	}

	c.Logf("a message to a later peer ends the present one")
	victim := remove()
	successor := c.NewPeers(victim)[0]
	c.checkSenders(victim, c.NewPeers(c.Stores[3])[0])
	c.change(low, sim.ToLearner, successor)
	victim.Reconnect()
	c.Await("a message to a later peer must replace the removed one", func() bool { return victim.Replica(low).PeerID == successor.Id })
	c.Recover()
	c.change(low, sim.ToVoter, successor)

	c.Logf("the scheduler answers, at times with old descriptors")
	c.IgnoreLookups = false
	c.Run(8 * asking.LookupTicks)

	c.Logf("only the scheduler can tell a peer of its removal")
	remove()
	c.IgnoreLookups = false
	c.awaitRemovals()
	c.Recover()
}

// checkSenders sends the leader of low messages of peers that are not in its descriptor.
func (c script) checkSenders(removed *sim.Store, unknown *metapb.Peer) {
	leader := c.Leader(low)
	reaches := func(from *metapb.Peer, epoch region.Epoch) bool {
		request := &eraftpb.Message{MsgType: eraftpb.MessageType_MsgRequestVote, Term: leader.Status(low).Term}
		c.Drop = func(m *machine.Message) bool { return m.To.Id == unknown.Id }
		defer func() { c.Drop = nil }()
		return c.Inject(&machine.Message{Region: low, From: from, To: leader.Peer(low), Epoch: epoch, Raft: request})
	}
	older, newer := region.EpochOf(removed.Replica(low).Region), region.EpochOf(c.Region(low))
	newer.ConfVer++
	const rule = "a message is kept from Raft only on proof that its sender has been removed"
	switch {
	case reaches(removed.Peer(low), older):
		leader.Failf("a removed peer's messages are kept from Raft, or its elections would depose leaders", "one of peer %d is not", removed.Peer(low).Id)
	case !reaches(c.Follower(low).Peer(low), older):
		leader.Failf(rule, "a member is ignored because its epoch is old")
	case !reaches(unknown, newer), !reaches(unknown, region.Epoch{}):
		leader.Failf(rule, "peer %d is ignored, although it may have been added by an entry that this store has not applied", unknown.Id)
	}
}

func checkTransfer(t *judge.T, s Solution) {
	c := simulate(t, s, 3, asking).filled()
	old, target := c.Leader(low), c.Follower(low)
	stale := c.Transfer(low, target.Peer(low))
	target.Submit(stale)
	stale.Epoch.ConfVer++
	old.Submit(stale)
	stranger := old.Submit(c.Transfer(low, c.NewPeers(target)[0]))
	c.Run(3)
	if !c.Transfers() {
		t.End(judge.Unwritten, "this step needs a Raft with TransferLeader: solve lab 2e, or let NewRaft in lab9 choose the product's")
	}
	if stranger.Err == nil {
		old.Failf("a transfer that Raft rejects is answered with Raft's error", "%v succeeds, although that peer is no member", stranger)
	}

	old.Submit(c.Write(low, "b"))
	transfer := old.Submit(c.Transfer(low, target.Peer(low)))
	old.Submit(c.Write(low, "d"))
	c.Run(sim.ElectionTicks)
	if transfer.Err != nil || c.Leader(low) != target {
		old.Failf("a transfer makes its target the leader", "%v leads after %v, whose error is %v", c.Leader(low), transfer, transfer.Err)
	}
	c.change(low, sim.Remove, old.Peer(low))
	c.awaitRemovals()
	c.Recover()
}
