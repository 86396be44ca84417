package transferwire

import (
	"encoding/json"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/flotillakv/flotilla/proto/unknown"
)

// Limit bounds the snapshots of one store in one direction.
type Limit struct {
	AtOnce         int   `json:"at_once"`          // 0 lets no snapshot begin
	BytesPerSecond int64 `json:"bytes_per_second"` // of all together; 0 is no limit
}

// Limits bound the snapshots of one store.
type Limits struct {
	Send    Limit `json:"send"`
	Receive Limit `json:"receive"`
}

// DefaultLimits returns the limits of a store with the default configuration.
func DefaultLimits() Limits {
	l := Limit{AtOnce: 8, BytesPerSecond: 100 << 20}
	return Limits{Send: l, Receive: l}
}

// Our field numbers, far above kvproto's.
const (
	ownLimitsField protowire.Number = iota + 50_110
	reportField
	wantedField
)

// AppendOwnLimits adds the limits of a store's configuration to the unknown fields of a
// pdpb.StoreStats.
func AppendOwnLimits(fields []byte, l Limits) []byte { return appendJSON(fields, ownLimitsField, l) }

// OwnLimits returns the limits in the unknown fields of a pdpb.StoreStats. A store of an older
// release sends none.
func OwnLimits(fields []byte) (l Limits, found bool) {
	found = findJSON(fields, ownLimitsField, &l)
	return l, found && min(l.Send.AtOnce, l.Receive.AtOnce) >= 0 && min(l.Send.BytesPerSecond, l.Receive.BytesPerSecond) >= 0
}

func appendJSON(fields []byte, field protowire.Number, value any) []byte {
	body, _ := json.Marshal(value) // our types have only whole numbers and strings
	return protowire.AppendBytes(protowire.AppendTag(fields, field, protowire.BytesType), body)
}

func findJSON(fields []byte, field protowire.Number, value any) bool {
	_, body, found := unknown.Find(fields, field)
	return found && json.Unmarshal(body, value) == nil
}
