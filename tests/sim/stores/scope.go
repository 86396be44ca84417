package stores

import (
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/tests/sim"
)

// Scope is what happens to the regions of a run. Each scope includes those before it. All but
// Everything keep to what the comment of [peer.Raft] asks of a Raft.
type Scope uint8

// The scopes.
const (
	Replication Scope = iota // regions keep their members and their ranges
	Membership               // replicas move, and a region keeps at least fewestVoters
	Splits                   // regions split
	Everything               // merges, transfers, damaged replicas, and regions of one or two voters
)

const fewestVoters = 3

// RunOn is Run with another implementation of Raft, within a scope.
func RunOn(newRaft peer.NewRaft, scope Scope, run sim.Run) sim.Report {
	w := run.NewWorld()
	o := drawAll(w)
	o.newRaft = newRaft
	o.narrow(scope)
	return play(run, w, o)
}

// narrow removes what is beyond the scope, and makes the rest frequent.
func (o *options) narrow(scope Scope) {
	if scope == Everything {
		return
	}
	o.damaged, o.sickGap = false, 0
	o.replicas, o.fewestVoters = max(o.replicas, fewestVoters), fewestVoters
	o.gap = min(o.gap, 150*time.Millisecond)
	o.operators = [operatorKinds]bool{split: scope >= Splits}
	if scope >= Membership {
		o.machines, o.replicas = max(o.machines, fewestVoters+1), fewestVoters
		for _, kind := range []operator{addLearner, addVoter, promote, demote, remove, swap} {
			o.operators[kind] = true
		}
	}
	if scope < Splits {
		usual := raftstore.DefaultConfig()
		o.config.RegionSplitKeys, o.config.RegionMaxKeys = usual.RegionSplitKeys, usual.RegionMaxKeys
	}
}

// tooFew reports whether a command would leave a region with fewer voters than the run allows.
func (s *scheduler) tooFew(k *knownRegion, answer *pdpb.RegionHeartbeatResponse) bool {
	voters, _, _ := s.places(k.region)
	change := answer.ChangePeer
	return len(voters) <= s.cluster.options.fewestVoters && change.GetChangeType() != eraftpb.ConfChangeType_AddNode &&
		slices.ContainsFunc(voters, func(p *metapb.Peer) bool { return p.Id == change.GetPeer().GetId() })
}
