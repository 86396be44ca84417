package sim

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// history holds each region's state after each of its committed entries, from machine.Origin on.
type history map[uint64][]*state

// state is a region after an entry.
type state struct {
	machine.Position
	command  machine.Command // zero for an empty entry
	rejected error           // why the command has had no effect
	region   *metapb.Region
	rows     machine.View // only those in the region's range count
}

func (s *state) String() string {
	return fmt.Sprintf("entry %d of term %d (%s)", s.Index, s.Term, describeCommand(s.command))
}

func (h history) begin(r *metapb.Region, rows machine.View) {
	h[r.Id] = []*state{{Position: machine.Origin, region: r, rows: rows}}
}

func (h history) last(id uint64) *state { return h[id][len(h[id])-1] }

// at returns nil if the index is not committed.
func (h history) at(id, index uint64) *state {
	if i := index - machine.Origin.Index; i < uint64(len(h[id])) {
		return h[id][i]
	}
	return nil
}

// removed reports whether the removal of a peer is committed.
func (h history) removed(id, peerID uint64) bool {
	return region.PeerByID(h.last(id).region, peerID) == nil
}

// commit adds a region's next entry.
func (h history) commit(id uint64, e *eraftpb.Entry) {
	before := h.last(id)
	s := &state{Position: machine.Position{Index: e.Index, Term: e.Term}, region: before.region, rows: before.rows}
	h[id] = append(h[id], s)
	c, ok := machine.CommandOf(e)
	switch s.command = c; {
	case !ok:
	case !knows(c, s.region):
		s.rejected = &region.EpochNotMatch{Region: id, Asked: c.Epoch, Current: []*metapb.Region{s.region}}
	case c.Change != nil:
		next, err := c.Change.After(s.region)
		s.region, s.rejected = cmp.Or(next, s.region), err
	case c.Split != nil:
		s.region = machine.Clone(s.region)
		s.region.StartKey = c.Split.Key
		s.region.RegionEpoch.Version++
		created := &metapb.Region{Id: c.Split.Region, StartKey: before.region.StartKey, EndKey: c.Split.Key, RegionEpoch: s.region.RegionEpoch}
		for i, p := range s.region.Peers {
			created.Peers = append(created.Peers, &metapb.Peer{Id: c.Split.Peers[i], StoreId: p.StoreId, Role: p.Role})
		}
		h.begin(created, s.rows)
	default:
		s.rows = s.rows.With(machine.Batch{Ops: c.Write})
	}
}

// knows reports whether a command's epoch is good enough for a descriptor.
func knows(c machine.Command, r *metapb.Region) bool {
	if c.Read || c.Write != nil {
		return c.Epoch.Version == r.RegionEpoch.Version
	}
	return c.Epoch == region.EpochOf(r)
}

// differs returns the first difference between some rows and those of the state, or "".
func (s *state) differs(rows iter.Seq[engine.Op]) string {
	want := slices.Collect(s.rows.Rows(s.region))
	for row := range rows {
		switch {
		case len(want) == 0 || bytes.Compare(row.Key, want[0].Key) < 0:
			return fmt.Sprintf("%s=%s should not be there", row.Key, row.Value)
		case !bytes.Equal(row.Key, want[0].Key) || row.CF != want[0].CF:
			return fmt.Sprintf("%s=%s is missing", want[0].Key, want[0].Value)
		case !bytes.Equal(row.Value, want[0].Value):
			return fmt.Sprintf("%s=%s should be %[1]s=%[3]s", row.Key, row.Value, want[0].Value)
		}
		want = want[1:]
	}
	if len(want) > 0 {
		return fmt.Sprintf("%s=%s is missing", want[0].Key, want[0].Value)
	}
	return ""
}

func sameRegion(a, b *metapb.Region) bool {
	return a.GetId() == b.GetId() && region.EpochOf(a) == region.EpochOf(b) &&
		bytes.Equal(a.GetStartKey(), b.GetStartKey()) && bytes.Equal(a.GetEndKey(), b.GetEndKey()) &&
		slices.EqualFunc(a.GetPeers(), b.GetPeers(), func(p, q *metapb.Peer) bool { return samePeer(p, q) && p.GetRole() == q.GetRole() })
}

func samePeer(p, q *metapb.Peer) bool {
	return p.GetId() == q.GetId() && p.GetStoreId() == q.GetStoreId()
}
