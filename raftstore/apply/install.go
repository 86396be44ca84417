package apply

import (
	"encoding/binary"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/snap"
)

// Installing a snapshot takes two tasks. Install starts the replacement of the rows,
// which is slow and runs outside this package. Finish writes the new state. The
// region's other tasks wait in between.

// Snapshot describes a region at a log index. It is the data of a Raft snapshot message.
type Snapshot struct {
	Region    *metapb.Region // as of the index
	Floor     uint64         // as of the index
	ResetTime uint64         // as of the index
	Manifest  snap.Manifest  // of the file with its data
}

// The keys of the key-value pairs of RaftSnapshotData.
const (
	manifestKey  = "flotilla/manifest"
	floorKey     = "flotilla/floor"      // only if it is not 0
	resetTimeKey = "flotilla/reset-time" // only if it is not 0
)

// snapshotVersion is written to raft_serverpb.RaftSnapshotData.version.
const snapshotVersion = 1

// EncodeSnapshot returns the data of a Raft snapshot message.
func EncodeSnapshot(s Snapshot) ([]byte, error) {
	pairs := []*raft_serverpb.KeyValue{{Key: []byte(manifestKey), Value: s.Manifest.Marshal()}}
	if s.Floor != 0 {
		pairs = append(pairs, &raft_serverpb.KeyValue{Key: []byte(floorKey), Value: binary.BigEndian.AppendUint64(nil, s.Floor)})
	}
	if s.ResetTime != 0 {
		pairs = append(pairs, &raft_serverpb.KeyValue{Key: []byte(resetTimeKey), Value: binary.BigEndian.AppendUint64(nil, s.ResetTime)})
	}
	return (&raft_serverpb.RaftSnapshotData{
		Region:   s.Region,
		FileSize: uint64(s.Manifest.Bytes),
		Version:  snapshotVersion,
		Data:     pairs,
		Meta:     &raft_serverpb.SnapshotMeta{},
	}).Marshal()
}

// BadSnapshot reports invalid data in a snapshot message.
type BadSnapshot struct{ What string }

func (e *BadSnapshot) Error() string { return "snapshot message: " + e.What }

// DecodeSnapshot decodes a snapshot message and checks it against Raft's metadata.
func DecodeSnapshot(s *eraftpb.Snapshot) (Snapshot, error) {
	data := &raft_serverpb.RaftSnapshotData{}
	if err := data.Unmarshal(s.GetData()); err != nil {
		return Snapshot{}, &BadSnapshot{err.Error()}
	}
	resetTime := cutNumber(data, resetTimeKey)
	floor := cutNumber(data, floorKey)
	if data.Version != snapshotVersion || len(data.Data) != 1 || string(data.Data[0].GetKey()) != manifestKey {
		return Snapshot{}, &BadSnapshot{"its format is not known to this release"}
	}
	manifest, err := snap.UnmarshalManifest(data.Data[0].Value)
	if err != nil {
		return Snapshot{}, &BadSnapshot{err.Error()}
	}
	if err := region.Validate(data.Region); err != nil {
		return Snapshot{}, &BadSnapshot{err.Error()}
	}
	meta := s.GetMetadata()
	if want := (snap.Key{Region: data.Region.Id, Term: meta.GetTerm(), Index: meta.GetIndex()}); manifest.Key != want {
		return Snapshot{}, &BadSnapshot{"it describes " + want.String() + ", but its file holds " + manifest.Key.String()}
	}
	return Snapshot{Region: data.Region, Floor: floor, ResetTime: resetTime, Manifest: manifest}, nil
}

// cutNumber removes the last pair if it is a number with that key. It returns the number, or 0.
func cutNumber(data *raft_serverpb.RaftSnapshotData, key string) (n uint64) {
	if last := len(data.Data) - 1; last >= 0 && string(data.Data[last].GetKey()) == key && len(data.Data[last].Value) == 8 {
		n, data.Data = binary.BigEndian.Uint64(data.Data[last].Value), data.Data[:last]
	}
	return n
}

// EncodeIntent returns the log store mark which records that a snapshot is being installed.
func EncodeIntent(s *eraftpb.Snapshot) ([]byte, error) { return encodeState(s) }

// DecodeIntent is the inverse of EncodeIntent.
func DecodeIntent(b []byte) (*eraftpb.Snapshot, Snapshot, error) {
	s := &eraftpb.Snapshot{}
	if err := decodeState(b, s); err != nil {
		return nil, Snapshot{}, err
	}
	decoded, err := DecodeSnapshot(s)
	return s, decoded, err
}

// Ranges returns a region's key ranges in the families that a snapshot holds. All
// stores must agree on them.
func Ranges(start, end []byte) []engine.Range {
	ranges := make([]engine.Range, 0, len(engine.CFs))
	for _, cf := range engine.CFs {
		if cf != engine.Local {
			ranges = append(ranges, engine.Range{CF: cf, From: start, To: end})
		}
	}
	return ranges
}

// Capture asks for a view of a region after its earlier tasks. Bytes is the region's
// estimated size.
type Capture struct{ Region, Bytes uint64 }

// Install asks for a region to be replaced by a snapshot that is recorded in its
// log and whose file is here.
type Install struct {
	Region   uint64
	Snapshot Snapshot
}

// Finish ends an Install: the rows are in the engine.
type Finish struct {
	Region   uint64
	Snapshot Snapshot
}

func (*Capture) applyTask() {}
func (*Install) applyTask() {}
func (*Finish) applyTask()  {}

// RegionID implements Task.
func (t *Capture) RegionID() uint64 { return t.Region }

// RegionID implements Task.
func (t *Install) RegionID() uint64 { return t.Region }

// RegionID implements Task.
func (t *Finish) RegionID() uint64 { return t.Region }

// Installed reports that a snapshot has replaced the region.
type Installed struct {
	Region *metapb.Region
	Index  uint64

	Bytes, Rows uint64 // of the snapshot
}

func (*Installed) applyChange() {}

// Source describes a snapshot of the region at its applied index. The caller adds the view.
// REQUIRES: nothing of the region is staged.
func (a *Applier) Source(members eraftpb.ConfState) (snap.Source, error) {
	if a.touched {
		panic(errors.Errorf("region %d: a view is taken between staging and writing", a.region.Id))
	}
	descriptor, err := a.region.Marshal()
	if err != nil {
		return snap.Source{}, errors.Wrapf(err, "region %d: encode its descriptor", a.region.Id)
	}
	confState, err := members.Marshal()
	if err != nil {
		return snap.Source{}, errors.Wrapf(err, "region %d: encode its members", a.region.Id)
	}
	return snap.Source{
		Header: snap.Header{
			Key:        snap.Key{Region: a.region.Id, Term: a.term, Index: a.index},
			Descriptor: descriptor,
			ConfState:  confState,
		},
		Start: a.region.StartKey, End: a.region.EndKey,
	}, nil
}

// Finish writes the state of a region after a snapshot's rows were ingested.
func (r *Round) Finish(a *Applier, s Snapshot) error {
	if s.Manifest.Index <= a.index {
		panic(errors.Errorf("region %d: a snapshot at %d replaces applied %d", a.region.Id, s.Manifest.Index, a.index))
	}
	if err := r.Write(); err != nil {
		return err
	}
	if err := StageInstalled(&r.batch, s); err != nil {
		return err
	}
	if r.OnDeletion != nil {
		r.OnDeletion(s.Region.StartKey, s.Region.EndKey, s.ResetTime)
	}
	r.raiseFloor(a, s.Floor)
	r.raiseResetTime(a, s.ResetTime)
	a.region, a.merging, a.stateChanged = s.Region, nil, true
	a.index, a.term = s.Manifest.Index, s.Manifest.Term
	a.log = &raft_serverpb.RaftTruncatedState{Index: a.index, Term: a.term}
	a.changes = append(a.changes, &Installed{Region: s.Region, Index: a.index, Bytes: s.Manifest.DataBytes(), Rows: s.Manifest.Rows()})
	if !a.touched {
		a.touched = true
		r.touched = append(r.touched, a)
	}
	return r.Write()
}

// States returns the states of a region that s has replaced.
func (s Snapshot) States() (*raft_serverpb.RegionLocalState, *State) {
	local, applied := InitialState(s.Region, s.Manifest.Index, s.Manifest.Term)
	applied.Floor = s.Floor
	applied.ResetTime = s.ResetTime
	return local, applied
}

// StageInstalled adds the states of a region that a snapshot has replaced.
func StageInstalled(batch *engine.Batch, s Snapshot) error {
	local, applied := s.States()
	return StageStates(batch, local, applied)
}
