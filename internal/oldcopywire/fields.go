package oldcopywire

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/unknown"
)

// Our field numbers, far above kvproto's.
const (
	highestIDField protowire.Number = iota + 50_500
	keptField
	roundField
)

// Replicas is what a store reports about all its replicas.
type Replicas struct {
	HighestID uint64   // of their regions, and of all peers of those
	Kept      []uint64 // the peers that have writes which their regions have lost
}

// Append adds r to the unknown fields of a pdpb.StoreStats.
func (r Replicas) Append(fields []byte) []byte {
	fields = appendNumber(fields, highestIDField, r.HighestID)
	if len(r.Kept) == 0 {
		return fields
	}

	var packed []byte
	for _, peer := range r.Kept {
		packed = protowire.AppendVarint(packed, peer)
	}
	return protowire.AppendBytes(protowire.AppendTag(fields, keptField, protowire.BytesType), packed)
}

// ReplicasOf reads the fields of Replicas.Append.
func ReplicasOf(fields []byte) (r Replicas) {
	r.HighestID, _, _ = unknown.Find(fields, highestIDField)
	_, packed, _ := unknown.Find(fields, keptField)
	for {
		peer, size := protowire.ConsumeVarint(packed)
		if size < 0 {
			return r
		}
		r.Kept, packed = append(r.Kept, peer), packed[size:]
	}
}

// Round rises when the scheduler announces a reset of all watches, and again when it has carried it
// out. The response to a heartbeat has the current round, and the next heartbeat acknowledges it.
type Round uint64

// Announced reports whether a reset is announced, and not yet carried out.
func (r Round) Announced() bool { return r%2 == 1 }

// Append adds r to the unknown fields of a pdpb.StoreStats or a pdpb.StoreHeartbeatResponse.
func (r Round) Append(fields []byte) []byte { return appendNumber(fields, roundField, uint64(r)) }

// RoundOf reads the field of Round.Append.
func RoundOf(fields []byte) (_ Round, found bool) {
	round, _, found := unknown.Find(fields, roundField)
	return Round(round), found
}

func appendNumber(fields []byte, field protowire.Number, value uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(fields, field, protowire.VarintType), value)
}
