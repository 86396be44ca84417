package kind

import (
	"github.com/pingcap/kvproto/pkg/metapb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/proto/unknown"
)

// Level is the feature level of this release. The scheduler allows no data that a registered
// store does not understand. A later release may raise it, so it does not name any feature.
const Level = feature.Newest

// AppendLevel adds the level of a release to the unknown fields of a metapb.Store, of a request
// for RaiseLevel, or of the list of members that a scheduler returns.
func AppendLevel(fields []byte, level uint64) []byte { return appendNumber(fields, levelField, level) }

// LevelOf returns the level that AppendLevel added, 0 if there is none.
func LevelOf(fields []byte) uint64 {
	level, _, _ := unknown.Find(fields, levelField)
	return level
}

// AppendInForce adds the level that the sender knows to be in force in its cluster to the
// unknown fields of a metapb.Cluster, a metapb.Store or a Raft message.
func AppendInForce(fields []byte, level uint64) []byte {
	return appendNumber(fields, inForceField, level)
}

// InForce returns the level that AppendInForce added, 0 if there is none.
func InForce(fields []byte) uint64 {
	level, _, _ := unknown.Find(fields, inForceField)
	return level
}

// Below returns the ids of the stores whose release has a lower level than the given one.
func Below(level uint64, stores []*metapb.Store) (ids []uint64) {
	for _, s := range stores {
		if LevelOf(s.XXX_unrecognized) < level {
			ids = append(ids, s.Id)
		}
	}
	return ids
}

func appendNumber(fields []byte, field protowire.Number, n uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(fields, field, protowire.VarintType), n)
}
