package transferwire

import (
	"cmp"
	"encoding/json"
)

// Override replaces parts of a Limit. A nil field is not set.
type Override struct {
	AtOnce         *int   `json:"at_once,omitempty"`
	BytesPerSecond *int64 `json:"bytes_per_second,omitempty"`
}

// Overrides replace parts of a store's own Limits.
type Overrides struct {
	Send    Override `json:"send,omitzero"`
	Receive Override `json:"receive,omitzero"`
}

// Or fills the fields that are not set from other.
func (o Overrides) Or(other Overrides) Overrides {
	return Overrides{Send: o.Send.or(other.Send), Receive: o.Receive.or(other.Receive)}
}

func (o Override) or(other Override) Override {
	return Override{AtOnce: cmp.Or(o.AtOnce, other.AtOnce), BytesPerSecond: cmp.Or(o.BytesPerSecond, other.BytesPerSecond)}
}

// Apply returns the limits in force on a store with the given limits of its own.
func (o Overrides) Apply(own Limits) Limits {
	return Limits{Send: o.Send.apply(own.Send), Receive: o.Receive.apply(own.Receive)}
}

func (o Override) apply(l Limit) Limit {
	if o.AtOnce != nil && *o.AtOnce >= 0 {
		l.AtOnce = *o.AtOnce
	}
	if o.BytesPerSecond != nil && *o.BytesPerSecond >= 0 {
		l.BytesPerSecond = *o.BytesPerSecond
	}
	return l
}

// Stored are the limits that the scheduler stores, by store. The id 0 stands for all stores.
type Stored map[uint64]Overrides

// Of returns the limits that are set for a store, or else for all stores.
func (s Stored) Of(store uint64) Overrides { return s[store].Or(s[0]) }

// StoredIn returns the limits in the body of a store's copy of the scheduler's settings. A body that
// cannot be read has none.
func StoredIn(body []byte) Stored {
	var decisions struct {
		Changes struct {
			Limits Stored `json:"transfer_limits"`
		} `json:"changes"`
	}
	if json.Unmarshal(body, &decisions) != nil {
		return nil
	}
	return decisions.Changes.Limits
}
