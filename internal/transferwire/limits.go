package transferwire

import (
	"encoding/json"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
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

// AddOwnLimits adds the limits of a store's configuration to its heartbeat.
func AddOwnLimits(stats *pdpb.StoreStats, l Limits) {
	body, _ := json.Marshal(l) // it has only whole numbers
	extpb.StoreStats(stats).AddTransferLimits(body)
}

// OwnLimits returns the limits in a heartbeat. The course's store sends none.
func OwnLimits(stats *pdpb.StoreStats) (l Limits, found bool) {
	body := extpb.StoreStats(stats).TransferLimits()
	found = body != nil && json.Unmarshal(body, &l) == nil
	return l, found && min(l.Send.AtOnce, l.Receive.AtOnce) >= 0 && min(l.Send.BytesPerSecond, l.Receive.BytesPerSecond) >= 0
}
