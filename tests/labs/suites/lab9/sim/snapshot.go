package sim

import (
	"reflect"
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// storageOf checks the snapshots that a peer gives to its Raft.
type storageOf struct {
	raft.Storage
	n *node
}

func (st storageOf) Snapshot(minIndex, to uint64) (*eraftpb.Snapshot, error) {
	snapshot, err := st.Storage.Snapshot(minIndex, to)
	if err != nil {
		return nil, err
	}
	const oneMoment = "a snapshot shows one region at one moment: rows, descriptor, index, term and members"
	s, data, meta := st.n.s, machine.DataOf(snapshot), snapshot.Metadata
	switch want := s.c.history.at(st.n.regionID, meta.GetIndex()); {
	case want == nil || want.Term != meta.Term:
		s.Failf(oneMoment, "one has index %d and term %d, and no such entry is committed", meta.GetIndex(), meta.GetTerm())
	case !sameRegion(data.Region, want.region):
		s.Failf(oneMoment, "one at index %d has %s, and should have %s", meta.Index, describeRegion(data.Region), describeRegion(want.region))
	case !reflect.DeepEqual(meta.ConfState, new(machine.ConfStateOf(want.region))):
		s.Failf(oneMoment, "one of %s has the ConfState {%v}", describeRegion(want.region), meta.ConfState)
	case want.differs(slices.Values(data.Rows)) != "":
		s.Failf(oneMoment, "in one of region %d at index %d, %s", st.n.regionID, meta.Index, want.differs(slices.Values(data.Rows)))
	case meta.Index < minIndex:
		s.Failf("a snapshot is new enough for the log to continue it", "Raft asks for index %d or later, and gets %d", minIndex, meta.Index)
	case region.PeerByID(data.Region, to) == nil:
		s.Failf("a snapshot's descriptor has its recipient", "peer %d would get %s", to, describeRegion(data.Region))
	}
	return snapshot, nil
}
