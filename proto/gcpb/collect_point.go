package gcpb

import "github.com/flotillakv/flotilla/internal/pb/extpb"

// AppendCollectPoint adds the time up to which stores may delete to the unknown fields of a
// pdpb.GetGCSafePointResponse.
func AppendCollectPoint(fields []byte, point uint64) []byte {
	f := extpb.GetGCSafePointResponseFields(fields)
	f.AddCollectPoint(point)
	return f
}

// CollectPointOf returns the time that AppendCollectPoint added, or 0 if there is none.
func CollectPointOf(fields []byte) uint64 {
	return (*extpb.GetGCSafePointResponseFields)(&fields).CollectPoint()
}
