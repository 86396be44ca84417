package apply

import (
	"encoding/binary"
	"fmt"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/keys"
)

// The first byte of the values below.
const (
	stateVersion      = 1
	floorStateVersion = 2 // a floor, and then an apply state of version 1
	resetStateVersion = 3 // a reset time, and then an apply state of version 1 or 2
)

// A region's state is stored as a version byte and a protobuf message. RegionLocalState
// describes the region, and RaftApplyState its applied index.

// BadState reports that recorded region state cannot be read.
type BadState struct{ What string }

func (e *BadState) Error() string { return "region state: " + e.What }

// EncodeRegionState returns the value of a region's state key, and of the mark that opens its log.
func EncodeRegionState(s *raft_serverpb.RegionLocalState) ([]byte, error) { return encodeState(s) }

// DecodeRegionState is the inverse of EncodeRegionState.
func DecodeRegionState(b []byte) (*raft_serverpb.RegionLocalState, error) {
	s := &raft_serverpb.RegionLocalState{}
	if err := decodeState(b, s); err != nil {
		return nil, err
	}
	if s.Region == nil {
		return nil, &BadState{"it names no region"}
	}
	return s, nil
}

// State is a region's apply state.
type State struct {
	raft_serverpb.RaftApplyState

	// Floor is the highest floor of the entries up to AppliedIndex, including those of the
	// regions that this one was split from or has absorbed.
	Floor uint64

	// ResetTime is like Floor. After a crash it may be that of the next entry, which is committed.
	ResetTime uint64
}

// EncodeApplyState returns the value of a region's apply state key. A state without a
// floor and a reset time has the format that every release reads.
func EncodeApplyState(s *State) ([]byte, error) {
	b, err := encodeState(&s.RaftApplyState)
	if err != nil || s.Floor == 0 && s.ResetTime == 0 {
		return b, err
	}
	head := make([]byte, 0, len(b)+2*(1+binary.MaxVarintLen64))
	if s.ResetTime != 0 {
		head = binary.AppendUvarint(append(head, resetStateVersion), s.ResetTime)
	}
	if s.Floor != 0 {
		head = binary.AppendUvarint(append(head, floorStateVersion), s.Floor)
	}
	return append(head, b...), nil
}

// DecodeApplyState is the inverse of EncodeApplyState.
func DecodeApplyState(b []byte) (*State, error) {
	s := &State{}
	if len(b) > 0 && b[0] == resetStateVersion {
		rest := reader{data: b[1:]}
		if s.ResetTime = rest.uvarint(); s.ResetTime == 0 {
			return s, &BadState{"malformed reset time"}
		}
		b = rest.data
	}
	if len(b) > 0 && b[0] == floorStateVersion {
		rest := reader{data: b[1:]}
		if s.Floor = rest.uvarint(); s.Floor == 0 {
			return s, &BadState{"malformed floor"}
		}
		b = rest.data
	}
	return s, decodeState(b, &s.RaftApplyState)
}

// InitialState returns the states of a replica whose log starts after index and that
// has applied no later entry. The floor and the reset time are 0.
func InitialState(r *metapb.Region, index, term uint64) (*raft_serverpb.RegionLocalState, *State) {
	return &raft_serverpb.RegionLocalState{State: raft_serverpb.PeerState_Normal, Region: r},
		&State{RaftApplyState: raft_serverpb.RaftApplyState{
			AppliedIndex:   index,
			CommitTerm:     term,
			TruncatedState: &raft_serverpb.RaftTruncatedState{Index: index, Term: term},
		}}
}

// StageStates adds both states of a region to batch.
func StageStates(batch *engine.Batch, local *raft_serverpb.RegionLocalState, applied *State) error {
	id := local.Region.Id
	regionState, err := EncodeRegionState(local)
	if err != nil {
		return errors.Wrapf(err, "region %d: encode its state", id)
	}
	applyState, err := EncodeApplyState(applied)
	if err != nil {
		return errors.Wrapf(err, "region %d: encode its apply state", id)
	}
	batch.Put(engine.Local, keys.RegionStateKey(id), regionState)
	batch.Put(engine.Local, keys.ApplyStateKey(id), applyState)
	return nil
}

type message interface {
	Size() int
	MarshalToSizedBuffer([]byte) (int, error)
	Unmarshal([]byte) error
}

func encodeState(m message) ([]byte, error) {
	b := make([]byte, 1+m.Size())
	b[0] = stateVersion
	if _, err := m.MarshalToSizedBuffer(b[1:]); err != nil {
		return nil, err
	}
	return b, nil
}

func decodeState(b []byte, m message) error {
	if len(b) == 0 {
		return &BadState{"empty value"}
	}
	if b[0] != stateVersion {
		return &BadState{fmt.Sprintf("version %d is not known to this release", b[0])}
	}
	if err := m.Unmarshal(b[1:]); err != nil {
		return &BadState{err.Error()}
	}
	return nil
}
