package apply

import (
	"fmt"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
)

// stateVersion is the first byte of the values below.
const stateVersion = 1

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

// EncodeApplyState returns the value of a region's apply state key.
func EncodeApplyState(s *raft_serverpb.RaftApplyState) ([]byte, error) { return encodeState(s) }

// DecodeApplyState is the inverse of EncodeApplyState.
func DecodeApplyState(b []byte) (*raft_serverpb.RaftApplyState, error) {
	s := &raft_serverpb.RaftApplyState{}
	return s, decodeState(b, s)
}

// InitialState returns the states of a replica whose log starts after index and that
// has applied no later entry.
func InitialState(r *metapb.Region, index, term uint64) (*raft_serverpb.RegionLocalState, *raft_serverpb.RaftApplyState) {
	return &raft_serverpb.RegionLocalState{State: raft_serverpb.PeerState_Normal, Region: r},
		&raft_serverpb.RaftApplyState{
			AppliedIndex:   index,
			CommitTerm:     term,
			TruncatedState: &raft_serverpb.RaftTruncatedState{Index: index, Term: term},
		}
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
