package lab9

import (
	"errors"
	"fmt"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// checkEpoch returns a *region.EpochNotMatch, with r in Current, unless the sender of a command
// knows r well enough. A read or a write needs r's Version. A Change, a Split and a Transfer name
// peers, so they also need its ConfVer.
//
//lab:gap 9c.1 placeholder return nil
func checkEpoch(r *metapb.Region, c machine.Command) error {
	epoch, namesPeers := region.EpochOf(r), c.Change != nil || c.Split != nil || c.Transfer != nil
	if c.Epoch.Version != epoch.Version || namesPeers && c.Epoch.ConfVer != epoch.ConfVer {
		return &region.EpochNotMatch{Region: r.Id, Asked: c.Epoch, Current: []*metapb.Region{r}}
	}
	return nil
}

// applyChange runs on the applier, for a command with a Change whose epoch is right. r.Applied
// already names its entry. It durably gives the replica the descriptor that Change.After returns.
// If After returns an error, the command is rejected with it: its entry counts as applied all the
// same, and the result has no change.
//
// From step 9c.3, a replica that is not in the new descriptor is erased instead.
//
//lab:gap 9c.1
func (s *Store) applyChange(r machine.Replica, c machine.Command) result {
	next, err := c.Change.After(r.Region)
	if err != nil {
		return s.skip(r, err)
	}
	if region.PeerByID(next, r.PeerID) == nil {
		return result{replica: s.erase(r), change: c.ConfChange()}
	}
	r.Region = next
	s.writeDurably(machine.Batch{Replicas: []machine.Replica{r}})
	return result{replica: r, change: c.ConfChange()}
}

// onChanged is called in place of onApplied for an entry that has changed the members, and owes all
// that onApplied does. Raft must learn of the change before it learns that the entry is applied.
//
// From step 9c.3, a peer whose replica was erased is destroyed.
//
//lab:gap 9c.1
func (p *Peer) onChanged(r result) {
	if _, err := p.raft.ApplyConfChange(r.change); err != nil {
		panic(fmt.Sprintf("the members of Raft differ from the descriptor: %v", err))
	}
	p.onApplied(r)
	if r.replica.Tombstone {
		p.destroy()
	}
}

// createPeer is called for a message to a peer that does not run here. It returns a new,
// uninitialized peer (startPeer) whose record is durable, or nil to drop the message.
//
// A later peer of a region always has a higher id, and a store has one peer of a region at most.
// From step 9c.3, no message brings back a peer that was destroyed, or an even earlier one. From
// step 9c.4, a message to a later peer proves that the present one has been removed.
//
//lab:gap 9c.2
func (s *Store) createPeer(m *machine.Message) *Peer {
	if m.To.Id <= s.Engine.View().Replica(m.Region).PeerID {
		return nil
	}
	if old := s.peers[m.Region]; old != nil {
		old.destroy()
	}
	r := machine.Replica{RegionID: m.Region, PeerID: m.To.Id}
	s.writeDurably(machine.Batch{Replicas: []machine.Replica{r}})
	return s.startPeer(r)
}

// erase replaces a replica and its rows by a tombstone, all at once and durably. It returns the
// tombstone, which keeps r's ids and Applied, and has no Region. The applier and the raft worker may
// both call it, and erasing a tombstone again does no harm.
//
//lab:gap 9c.3
func (s *Store) erase(r machine.Replica) machine.Replica {
	tombstone := machine.Replica{RegionID: r.RegionID, PeerID: r.PeerID, Applied: r.Applied, Tombstone: true}
	s.writeDurably(machine.Batch{Clear: r.Region, Replicas: []machine.Replica{tombstone}})
	return tombstone
}

// destroy ends a peer that has been removed from its region, whether the applier has erased its
// replica or not. Only a tombstone stays: no rows, no log, and nothing in Store.peers. Its proposals
// get a *region.Undetermined. No crash may leave a replica without its log.
//
//lab:gap 9c.3
func (p *Peer) destroy() {
	s := p.store
	if r := s.Engine.View().Replica(p.regionID); !r.Tombstone {
		s.erase(r)
	}
	s.Logs.Delete(p.id)
	delete(s.peers, p.regionID)
	p.proposals.answer(p.undetermined("the peer was removed"), func(machine.Position) bool { return true })
}

// fromRemovedPeer reports whether this peer's descriptor proves that a message's sender has been
// removed. An initialized sender is in its own descriptor, whose epoch the message carries. Without
// a descriptor on either side, nothing is proved.
//
//lab:gap 9c.4 placeholder return false
func (p *Peer) fromRemovedPeer(m *machine.Message) bool {
	return m.Epoch.ConfVer != 0 && removes(p.region, m.From.Id, m.Epoch)
}

// onLookup gives an initialized peer the scheduler's descriptor of its region, which may be older
// than its own. The peer is destroyed if that descriptor proves its removal.
//
//lab:gap 9c.4
func (p *Peer) onLookup(r *metapb.Region) {
	if removes(r, p.id, region.EpochOf(p.region)) {
		p.destroy()
	}
}

// removes reports whether r shows the removal of a peer that was a member at an epoch.
func removes(r *metapb.Region, id uint64, member region.Epoch) bool {
	return region.EpochOf(r).ConfVer > member.ConfVer && region.PeerByID(r, id) == nil
}

// transferLeader asks Raft to pass leadership to the command's Transfer, and returns the answer to
// the command. nil means only that the transfer has begun. It rejects what propose would reject,
// and returns an error if the Raft is no peer.Transferrer.
//
//lab:gap 9c.5
func (p *Peer) transferLeader(c machine.Command) error {
	if err := p.admit(c); err != nil {
		return err
	}
	node, ok := p.raft.(peer.Transferrer)
	if !ok {
		return errors.New("this Raft cannot transfer leadership")
	}
	return node.TransferLeader(c.Transfer.Id)
}
