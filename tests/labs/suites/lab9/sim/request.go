package sim

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// Request is a command that a store has received.
type Request struct {
	machine.Command
	Answered bool
	Err      error

	s       *Store
	node    *node            // that has proposed it, or nil
	entry   machine.Position // where it was proposed
	raftErr error            // with which Raft has rejected it
}

func (r *Request) String() string { return describeCommand(r.Command) }

// Submit gives a command to the store. Its answer is checked whenever it comes.
func (s *Store) Submit(command machine.Command) *Request {
	r := &Request{Command: command, s: s}
	s.c.requests = append(s.c.requests, r)
	r.ID = uint64(len(s.c.requests))
	s.call(outside, func() {
		s.logf("gets for region %d: %v", r.Region, r)
		s.open = append(s.open, r)
		s.solution.Submit(r.Command, r.answer)
	})
	return r
}

// Do sends commands to their region's leader until one succeeds.
func (c *Cluster) Do(next func() machine.Command) {
	var r *Request
	for range 50 {
		command := next()
		r = c.Leader(command.Region).Submit(command)
		if c.Await(fmt.Sprintf("%v must be answered", r), func() bool { return r.Answered }); r.Err == nil {
			return
		}
		c.Run(2)
	}
	r.s.Failf("a leader carries out a valid command", "%v fails again and again: %v", r, r.Err)
}

// request returns the request whose command is in some data.
func (n *node) request(data []byte) *Request {
	command, _ := machine.CommandOf(&eraftpb.Entry{Data: data})
	if all := n.s.c.requests; command.ID-1 >= uint64(len(all)) || !bytes.Equal(data, all[command.ID-1].Encode()) {
		n.s.Failf("an entry holds a command as it was submitted, from Command.Encode or Command.ConfChange", "peer %d passes %q to Raft", n.id, data)
	}
	return n.s.c.requests[command.ID-1]
}

func (n *node) propose(data []byte, asChange bool, toRaft func() (index, term uint64, err error)) (index, term uint64, err error) {
	n.checkRunning("Propose")
	r := n.request(data)
	switch rule, fits := r.rejection(); {
	case r.node != nil || r.Answered:
		n.s.Failf("a command is proposed once, and never after its answer", "peer %d proposes %v", n.id, r)
	case fits != nil && n.raft.Status().Role == raft.Leader:
		n.s.Failf(rule, "peer %d proposes %v, in term %d of %s", n.id, r, n.raft.Status().Term, describeRegion(n.s.Replica(r.Region).Region))
	case asChange != (r.Change != nil):
		n.s.Failf("a Change, and nothing else, is proposed with ProposeConfChange", "peer %d uses the other method for %v", n.id, r)
	}
	if r.raftErr = raft.ErrProposalDropped; !n.s.RejectProposals {
		index, term, r.raftErr = toRaft()
	}
	if r.raftErr == nil {
		r.node, r.entry = n, machine.Position{Index: index, Term: term}
		n.s.logf("proposes command %d as entry %d of term %d", r.ID, index, term)
	}
	return index, term, r.raftErr
}

// rejection returns the rule by which the store must reject a request now, and a test of the error.
// The test is nil if the store must not.
func (r *Request) rejection() (rule string, fits func(error) bool) {
	own, status := r.s.Replica(r.Region).Region, r.s.Status(r.Region)
	switch {
	case own == nil:
		return "a store without an initialized replica answers with a *region.NotFound", is[*region.NotFound]
	case status.Role != raft.Leader:
		return "a peer that does not lead answers with a *region.NotLeader, which names the leader if it knows one", func(err error) bool {
			e, ok := errors.AsType[*region.NotLeader](err)
			leader := region.PeerByID(own, status.Leader)
			return ok && (samePeer(e.Leader, leader) || leader == nil && e.Leader.GetId() == status.Leader)
		}
	case r.Term != 0 && r.Term != status.Term:
		return "a command that is bound to another term is rejected with a *region.StaleCommand", is[*region.StaleCommand]
	case !knows(r.Command, own):
		return "a command with the wrong epoch is rejected at once, with a *region.EpochNotMatch that has the descriptor", mismatches(own)
	case slices.ContainsFunc(r.Write, func(op engine.Op) bool { return !region.Contains(own, op.Key) }),
		r.Split != nil && (bytes.Equal(r.Split.Key, own.StartKey) || !region.Contains(own, r.Split.Key)):
		return "a key that does not fit the region is rejected at once, with a *region.KeyNotInRegion", is[*region.KeyNotInRegion]
	}
	return "", nil
}

func mismatches(own *metapb.Region) func(error) bool {
	return func(err error) bool {
		e, ok := errors.AsType[*region.EpochNotMatch](err)
		return ok && slices.ContainsFunc(e.Current, func(r *metapb.Region) bool { return sameRegion(r, own) })
	}
}

// committed returns the state after the request's entry, or nil unless that very entry is committed.
func (r *Request) committed() *state {
	if entry := r.s.c.history.at(r.Region, r.entry.Index); entry != nil && entry.Term == r.entry.Term {
		return entry
	}
	return nil
}

// decidedBy reports whether a committed entry settles the outcome of the request's entry.
func (r *Request) decidedBy(p machine.Position) bool {
	return p.Index >= r.entry.Index || p.Term > r.entry.Term
}

func (r *Request) answer(response machine.Response) {
	s, text := r.s, describeAnswer(response.Err)
	s.logf("answers command %d with %s", r.ID, text)
	if r.Answered {
		s.Failf("each command is answered exactly once", "%v gets %s after %s", r, text, describeAnswer(r.Err))
	}
	r.Answered, r.Err = true, response.Err
	s.open = slices.DeleteFunc(s.open, func(open *Request) bool { return open == r })
	switch {
	case s.worker == outside && is[*region.Busy](r.Err):
	case r.node == nil:
		if rule := r.judgeUnproposed(); rule != "" {
			s.Failf(rule, "%v gets %s from %s", r, text, describeRegion(s.Replica(r.Region).Region))
		}
	default:
		if rule := r.judgeProposed(); rule != "" {
			s.Failf(rule, "%v gets %s. It was proposed as entry %d of term %d, and %s", r, text, r.entry.Index, r.entry.Term, r.describeFate())
		}
		if r.Read && r.Err == nil {
			r.checkRead(response)
		}
	}
}

// judgeUnproposed returns the rule that the answer breaks, or "".
func (r *Request) judgeUnproposed() string {
	switch rule, fits := r.rejection(); {
	case fits != nil && !fits(r.Err):
		return rule
	case fits != nil, r.Transfer != nil:
	case r.raftErr != nil && (r.Err == nil || is[*region.Undetermined](r.Err)):
		return "a command that Raft rejects is answered with Raft's error"
	case r.raftErr != nil:
	case r.Err == nil:
		return "every read and write goes through the log, because a leader may be deposed without knowing it"
	case is[*region.EpochNotMatch](r.Err):
		return "a read or a write needs the right Version, and only the other commands also the right ConfVer"
	case r.Change == nil: // one that does not fit may be rejected early
		return "a leader proposes a valid command"
	}
	return ""
}

// judgeProposed returns the rule that the answer breaks, or "".
func (r *Request) judgeProposed() string {
	h, entry, own := r.s.c.history, r.committed(), r.s.Replica(r.Region)
	lost := entry == nil && r.decidedBy(h.last(r.Region).Position)
	switch {
	case is[*region.Undetermined](r.Err):
		if r.node.snapshot < r.entry.Index && !h.removed(r.Region, r.node.id) {
			return "a proposal waits for its outcome, unless a snapshot covers it or its peer is destroyed"
		}
	case lost && !is[*region.StaleCommand](r.Err):
		return "a proposal is known by its index and its term; if another entry takes its place, it gets a *region.StaleCommand"
	case lost:
	case r.Err == nil && (entry == nil || !own.Tombstone && own.Applied.Index < entry.Index):
		return "a command succeeds only after its entry is applied"
	case r.Err != nil && (entry == nil || entry.rejected == nil):
		return "any error but a *region.Undetermined promises that the command never takes effect"
	case is[*region.EpochNotMatch](entry.rejected) && !mismatches(entry.region)(r.Err):
		return secondEpochCheck
	case entry.rejected != nil && r.Err == nil:
		return "a change that does not fit the descriptor is answered with an error"
	}
	return ""
}

func (r *Request) describeFate() string {
	if entry := r.s.c.history.at(r.Region, r.entry.Index); entry != nil {
		return fmt.Sprintf("the region has committed %v", entry)
	}
	return "that index is not committed yet"
}

func (r *Request) checkRead(response machine.Response) {
	const rule = "a read gets the View, the Region and the Term as of its entry"
	entry := r.committed()
	if !sameRegion(response.Region, entry.region) || response.Term != entry.Term {
		r.s.Failf(rule, "%v gets term %d and %s", entry, response.Term, describeRegion(response.Region))
	}
	if difference := entry.differs(response.View.Rows(entry.region)); difference != "" {
		r.s.Failf(rule, "in the view of %v, %s", entry, difference)
	}
}

// checkOpenRequests is called when the raft worker is idle.
func (s *Store) checkOpenRequests() {
	for _, r := range s.open {
		rule, own := "", s.Replica(r.Region)
		switch {
		case r.node == nil:
			s.Failf("a command is either proposed or answered at once", "%v is neither", r)
		case s.node(r.Region) != r.node:
			rule = "a destroyed peer answers its proposals"
		case !r.decidedBy(own.Applied):
			continue
		case r.entry.Index <= r.node.snapshot && r.node.snapshot <= own.Applied.Index:
			rule = "a proposal that a snapshot covers is answered"
		case r.entry.Index <= own.Applied.Index:
			rule = "each proposal is answered when its index is applied, whichever entry has that index"
			if slices.ContainsFunc(s.c.requests, func(o *Request) bool { return o != r && o.node == r.node && o.entry.Index == r.entry.Index }) {
				rule += ", and even if the peer has proposed twice at it"
			}
		default:
			rule = "a proposal is lost, and is answered, as soon as an entry or a snapshot of a later term is applied before it"
		}
		s.Failf(rule, "%v still waits. It was proposed as entry %d of term %d, and the engine has %s", r, r.entry.Index, r.entry.Term, describeReplica(own))
	}
}
