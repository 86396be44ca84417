package transfer

import (
	"github.com/flotillakv/flotilla/internal/transferwire"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// Limits bound the snapshots that one store sends and receives.
type Limits = transferwire.Limits

// Limit bounds one direction.
type Limit = transferwire.Limit

// LimitsOf returns the limits in force on a store: those that the scheduler stores, else those of
// the store's configuration, else the defaults. The store may be nil.
func LimitsOf(set *settings.Settings, s *cluster.Store) Limits {
	l, stored := transferwire.DefaultLimits(), set.TransferLimit(settings.AllStores)
	if s != nil {
		stored = set.TransferLimit(s.Meta.GetId())
	}
	if s != nil && s.Stats != nil {
		if own, found := transferwire.OwnLimits(s.Stats.XXX_unrecognized); found {
			l = own
		}
	}
	return Limits{Send: replace(l.Send, stored.Send), Receive: replace(l.Receive, stored.Receive)}
}

func replace(l Limit, stored settings.TransferLimit) Limit {
	if stored.AtOnce != nil {
		l.AtOnce = *stored.AtOnce
	}
	if stored.BytesPerSecond != nil {
		l.BytesPerSecond = *stored.BytesPerSecond
	}
	return l
}
