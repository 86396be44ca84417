package node

import (
	"reflect"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/transferwire"
	"github.com/flotillakv/flotilla/snap"
)

// OwnLimits returns the limits of the store's configuration.
func (a *transferAgent) OwnLimits() transferwire.Limits {
	a.mu.Lock()
	defer a.mu.Unlock()
	return wireLimits(a.own)
}

// SetOwnLimits changes the limits of the store's configuration.
func (a *transferAgent) SetOwnLimits(own snap.Limits) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := own.Validate(); err != nil || own == a.own {
		return err
	}
	a.own = own
	a.limit()
	return nil
}

// Follow puts the limits in a copy of the scheduler's settings in force.
func (a *transferAgent) Follow(c extpb.SettingsCopy) {
	a.mu.Lock()
	defer a.mu.Unlock()
	stamp := c.Stamp()
	if stamp == a.followed || c.Revision != 0 && c.Revision < a.followed.Revision { // the stream has overtaken a heartbeat
		return
	}
	a.followed = stamp
	if stored := transferwire.StoredIn(c.Body); !reflect.DeepEqual(stored, a.stored) {
		a.stored = stored
		a.limit()
	}
}

// limit gives the snapshots the limits in force, and has them reported. REQUIRES: a.mu.
func (a *transferAgent) limit() {
	stored, limits := a.stored, a.own
	a.snapshots.SetReceiverRates(func(store uint64) int64 {
		return stored.Of(store).Apply(transferwire.Limits{}).Receive.BytesPerSecond
	})
	inForce := stored.Of(a.store).Apply(wireLimits(limits))
	limits.Send, limits.Receive = snap.Limit(inForce.Send), snap.Limit(inForce.Receive)
	_ = a.snapshots.SetLimits(limits) // no limit is negative
	a.wake()
}

func wireLimits(l snap.Limits) transferwire.Limits {
	return transferwire.Limits{Send: transferwire.Limit(l.Send), Receive: transferwire.Limit(l.Receive)}
}
