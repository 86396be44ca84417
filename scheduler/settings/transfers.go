package settings

import "cmp"

// TransferLimits replace a store's own limits of snapshots.
type TransferLimits struct {
	Send    TransferLimit `json:"send,omitzero"`
	Receive TransferLimit `json:"receive,omitzero"`
}

// TransferLimit bounds one direction. A nil field is not set.
type TransferLimit struct {
	AtOnce         *int   `json:"at_once,omitempty"`          // 0 lets no snapshot begin
	BytesPerSecond *int64 `json:"bytes_per_second,omitempty"` // 0 is no limit
}

// or fills the fields that are not set from other.
func (l TransferLimits) or(other TransferLimits) TransferLimits {
	return TransferLimits{Send: l.Send.or(other.Send), Receive: l.Receive.or(other.Receive)}
}

func (l TransferLimit) or(other TransferLimit) TransferLimit {
	return TransferLimit{AtOnce: cmp.Or(l.AtOnce, other.AtOnce), BytesPerSecond: cmp.Or(l.BytesPerSecond, other.BytesPerSecond)}
}

// TransferLimit returns the limits that are set for a store, or else for all stores.
func (c *Changes) TransferLimit(store uint64) TransferLimits {
	return c.TransferLimits[store].or(c.TransferLimits[AllStores])
}
