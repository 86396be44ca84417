package sim

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// scheduler checks what the stores report, and answers their questions.
type scheduler struct {
	IgnoreLookups bool
	Heartbeats    []machine.Heartbeat // all that were sent
}

// schedulerOf is a store's connection to the scheduler.
type schedulerOf struct{ *Store }

// Lookup often answers with an old descriptor.
func (s schedulerOf) Lookup(id uint64, found func(*metapb.Region)) {
	if s.c.IgnoreLookups {
		return
	}
	n, r := s.node(id), s.c.Region(id)
	if s.c.chance(2) {
		r = machine.Clone(pick(s.c, s.c.history[id]).region)
	}
	s.c.after(1+s.c.delay(), func() {
		if s.nodes[n.id] != n { // the store has crashed
			return
		}
		if region.PeerByID(r, n.id) == nil {
			s.logf("hears from the scheduler of %s", describeRegion(r))
		}
		s.call(outside, func() { found(r) })
	})
}

func (s schedulerOf) Heartbeat(h machine.Heartbeat) {
	id := h.Region.GetId()
	status := s.Status(id)
	var pending []uint64
	for _, member := range status.Progress {
		if member.Match < s.Log(id).Base.Index {
			pending = append(pending, member.ID)
		}
	}
	text := fmt.Sprintf("%s with leader %d, term %d and pending peers %v", describeRegion(h.Region), h.Leader.GetId(), h.Term, idsOf(h.Pending))
	switch {
	case h.Region != nil && status.Role != raft.Leader:
		s.Failf("only a leader sends heartbeats", "a %v reports %s", status.Role, text)
	case h.Region == nil || !sameRegion(h.Region, s.Replica(id).Region) || !samePeer(h.Leader, s.Peer(id)) || h.Term != status.Term:
		s.Failf("a heartbeat has the leader's descriptor, peer and term", "the leader of term %d reports %s", status.Term, text)
	case !slices.Equal(slices.Sorted(slices.Values(idsOf(h.Pending))), slices.Sorted(slices.Values(pending))):
		s.Failf("a heartbeat names the peers whose Match is below the log's Base", "those are %v, and the leader reports %s", pending, text)
	}
	s.logf("reports %s", text)
	s.node(id).heartbeat = h
	s.c.Heartbeats = append(s.c.Heartbeats, h)
}

// checkHeartbeat is called when the raft worker is idle.
func (n *node) checkHeartbeat(r machine.Replica) {
	if n.s.c.o.Config.HeartbeatTicks == 0 {
		return
	}
	if status := n.raft.Status(); status.Role == raft.Leader && (n.heartbeat.Term != status.Term || !sameRegion(n.heartbeat.Region, r.Region)) {
		n.s.Failf("a leader reports a new term or a new epoch at once, because clients find it through the scheduler",
			"peer %d has not reported term %d of %s", n.id, status.Term, describeRegion(r.Region))
	}
}

func (s schedulerOf) AskSplit(r *metapb.Region, key []byte) {
	s.logf("asks to split %s at %s", describeRegion(r), key)
	if r == nil || !sameRegion(r, s.Replica(r.Id).Region) {
		s.Failf("a split is asked for with the descriptor that is in the engine", "the request has %s", describeRegion(r))
	}
	below, above, largest, sizes := 0, 0, 0, map[string]int{}
	for row := range s.View().Rows(r) {
		size := len(row.Key) + len(row.Value)
		if bytes.Compare(row.Key, key) < 0 {
			below += size
		} else {
			above += size
		}
		sizes[string(row.Key)] += size
		largest = max(largest, sizes[string(row.Key)])
	}
	switch limit := s.c.o.Config.SplitBytes; {
	case below+above <= limit:
		s.Failf("only a region above SplitBytes is split", "region %d has %d bytes, and the limit is %d", r.Id, below+above, limit)
	case len(sizes) == 1:
		s.Failf("a region with only one key is not split, because all rows of a key stay together", "every row of region %d has the same key", r.Id)
	case below == 0 || above == 0 || max(below-above, above-below) > 2*largest:
		s.Failf("a region is split near the middle of its bytes, and each part gets a row", "key %q leaves %d and %d bytes", key, below, above)
	}
	order := s.c.split(r, string(key))
	s.c.after(1+s.c.delay(), func() { s.Submit(order) })
}
