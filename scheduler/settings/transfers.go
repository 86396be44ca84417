package settings

import (
	"maps"

	"github.com/flotillakv/flotilla/internal/transferwire"
)

// TransferLimits replace a store's own limits of snapshots.
type TransferLimits = transferwire.Overrides

// TransferLimit bounds one direction. A nil field is not set.
type TransferLimit = transferwire.Override

// The bounds of a TransferLimit.
const (
	maxTransfersAtOnce = 64 // a store has as many goroutines that send
	minTransferRate    = 1 << 10
	maxTransferRate    = 1 << 40
)

// TransferLimit returns the limits that are set for a store, or else for all stores.
func (c *Changes) TransferLimit(store uint64) TransferLimits {
	return transferwire.Stored(c.TransferLimits).Of(store)
}

// LimitTransfers sets the limits that l has, and keeps the others. A limit for AllStores replaces the
// same limit of single stores.
func (c *Changes) LimitTransfers(store uint64, l TransferLimits) error {
	for _, one := range []TransferLimit{l.Send, l.Receive} {
		if n := one.AtOnce; n != nil && (*n < 0 || *n > maxTransfersAtOnce) {
			return invalid("%d transfers at once is not between 0 (pause) and %d", *n, maxTransfersAtOnce)
		}
		if n := one.BytesPerSecond; n != nil && *n != 0 && (*n < minTransferRate || *n > maxTransferRate) {
			return invalid("a rate of %d bytes a second is neither 0 (no limit) nor between 1KiB and 1TiB", *n)
		}
	}
	c.editTransferLimits(store, func(old *TransferLimits) {
		old.Send, old.Receive = without(old.Send, l.Send), without(old.Receive, l.Receive)
	})
	c.putTransferLimits(store, l.Or(c.TransferLimits[store]))
	return nil
}

// ResetTransfers deletes the limits of a store in the given directions. For AllStores it also deletes
// those of single stores.
func (c *Changes) ResetTransfers(store uint64, send, receive bool) {
	c.editTransferLimits(store, func(l *TransferLimits) {
		if send {
			l.Send = TransferLimit{}
		}
		if receive {
			l.Receive = TransferLimit{}
		}
	})
}

// editTransferLimits edits the limits of a store or, for AllStores, all limits.
func (c *Changes) editTransferLimits(store uint64, edit func(*TransferLimits)) {
	for id, l := range maps.Clone(c.TransferLimits) {
		if id == store || store == AllStores {
			edit(&l)
			c.putTransferLimits(id, l)
		}
	}
}

func (c *Changes) putTransferLimits(store uint64, l TransferLimits) {
	switch {
	case l == TransferLimits{}:
		delete(c.TransferLimits, store)
	case c.TransferLimits == nil:
		c.TransferLimits = map[uint64]TransferLimits{store: l}
	default:
		c.TransferLimits[store] = l
	}
}

// restoreTransferLimits adds the limits of a lost scheduler that were not replaced since.
func (c *Changes) restoreTransferLimits(lost *Changes) {
	all := c.TransferLimits[AllStores]
	for id, l := range lost.TransferLimits {
		l = TransferLimits{Send: without(l.Send, all.Send), Receive: without(l.Receive, all.Receive)}
		c.putTransferLimits(id, c.TransferLimits[id].Or(l))
	}
}

// without returns l without the fields that are set in other.
func without(l, other TransferLimit) TransferLimit {
	if other.AtOnce != nil {
		l.AtOnce = nil
	}
	if other.BytesPerSecond != nil {
		l.BytesPerSecond = nil
	}
	return l
}
