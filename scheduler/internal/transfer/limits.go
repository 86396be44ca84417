package transfer

import (
	"github.com/flotillakv/flotilla/internal/transferwire"
	"github.com/flotillakv/flotilla/scheduler/admin"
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
		if own, found := transferwire.OwnLimits(s.Stats); found {
			l = own
		}
	}
	return stored.Apply(l)
}

// Incoming returns how many replicas of balancing or of a plan are copied to a store at once. A stored
// limit replaces schedule.max-snapshot-count.
func Incoming(set *settings.Settings, s *cluster.Store) int {
	atOnce := LimitsOf(set, s).Receive.AtOnce
	if set.TransferLimit(s.Meta.GetId()).Receive.AtOnce == nil {
		return min(atOnce, int(set.Schedule.MaxSnapshotCount))
	}
	return atOnce
}

// lacksTransferReports reports whether a store's heartbeat shows that it neither reports its transfers nor
// follows the stored limits. That is so for the store that students build in the course.
func lacksTransferReports(s *cluster.Store) bool {
	if s == nil || s.Stats == nil {
		return false
	}
	_, found := transferwire.OwnLimits(s.Stats)
	return !found
}

// Limits returns the limits of the stores that are not removed, and whether all stores that can have
// reported them as in force.
func (b *Board) Limits(v *cluster.View, set *settings.Settings) (list []admin.StoreTransferLimits, applied bool) {
	list, applied = []admin.StoreTransferLimits{}, true
	for _, s := range v.Stores {
		if s.Removed() {
			continue
		}
		limits, own, all := LimitsOf(set, s), set.TransferLimits[s.Meta.Id], set.TransferLimits[settings.AllStores]
		shown := admin.StoreTransferLimits{
			StoreID: s.Meta.Id, Send: showLimit(limits.Send, own.Send, all.Send), Receive: showLimit(limits.Receive, own.Receive, all.Receive),
		}
		switch last, reported := b.reports[s.Meta.Id]; {
		case lacksTransferReports(s):
			shown.Note = "follows only its own configuration"
		case !s.Answers(v.Now):
			shown.Note = "does not answer; applies them when it is back"
		case !reported || last.Limits != limits:
			shown.Note, applied = "has not confirmed them yet", false
		}
		list = append(list, shown)
	}
	return list, applied
}

func showLimit(l Limit, own, all settings.TransferLimit) admin.TransferLimit {
	from := func(own, all bool) string {
		switch {
		case own:
			return "store"
		case all:
			return "all"
		}
		return "config"
	}
	return admin.TransferLimit{
		AtOnce: l.AtOnce, AtOnceFrom: from(own.AtOnce != nil, all.AtOnce != nil),
		BytesPerSecond: l.BytesPerSecond, RateFrom: from(own.BytesPerSecond != nil, all.BytesPerSecond != nil),
	}
}
