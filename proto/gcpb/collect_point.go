package gcpb

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/unknown"
)

// collectPointField is a field of our own, far above kvproto's.
const collectPointField protowire.Number = 50_020

// AppendCollectPoint adds the time up to which stores may delete to the unknown fields of a
// pdpb.GetGCSafePointResponse.
func AppendCollectPoint(fields []byte, point uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(fields, collectPointField, protowire.VarintType), point)
}

// CollectPointOf returns the time that AppendCollectPoint added, or 0 if there is none.
func CollectPointOf(fields []byte) uint64 {
	point, _, _ := unknown.Find(fields, collectPointField)
	return point
}
