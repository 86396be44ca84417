package kind

import (
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// Level is the feature level of this release. The scheduler allows no data that a registered
// store does not understand. A later release may raise it, so it does not name any feature.
const Level = feature.Newest

// AppendLevel adds the level of a release to the unknown fields of a metapb.Store, of a request
// for RaiseLevel, or of the list of members that a scheduler returns.
func AppendLevel(fields []byte, level uint64) []byte {
	f := extpb.StoreFields(fields)
	f.AddLevel(level)
	return f
}

// LevelOf returns the level that AppendLevel added, 0 if there is none.
func LevelOf(fields []byte) uint64 {
	return (*extpb.StoreFields)(&fields).Level()
}

// AppendInForce adds the level that the sender knows to be in force in its cluster to the
// unknown fields of a metapb.Cluster, a metapb.Store or a Raft message.
func AppendInForce(fields []byte, level uint64) []byte {
	f := extpb.StoreFields(fields)
	f.AddLevelInForce(level)
	return f
}

// InForce returns the level that AppendInForce added, 0 if there is none.
func InForce(fields []byte) uint64 {
	return (*extpb.StoreFields)(&fields).LevelInForce()
}

// Below returns the ids of the stores whose release has a lower level than the given one.
func Below(level uint64, stores []*metapb.Store) (ids []uint64) {
	for _, s := range stores {
		if extpb.Store(s).Level() < level {
			ids = append(ids, s.Id)
		}
	}
	return ids
}
