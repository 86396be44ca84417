package finding

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/health"
)

var adviceKinds = [...]*Kind{
	health.LabelMissing: labelMissing, health.LabelUnused: labelUnused, health.LocationShared: zoneShared,
	health.LeaderZoneUnknown: leaderZoneUnknown, health.IsolationUnmet: isolationUnmet,
}

// settings observes what an administrator has set, or has yet to set.
func (o *observer) settings() {
	if why := o.Health.Unconfirmed; why != "" {
		o.add(unconfirmed, theCluster, "flotilla config show",
			"nothing is balanced, merged or collected until the settings of the recovered scheduler are confirmed: %s", why)
	}
	if len(o.Pauses) > 0 {
		o.add(paused, theCluster, "flotilla transfers limit", "transfers of replicas are limited: %s", strings.Join(o.Pauses, "; "))
	}
	for _, a := range o.Health.Advice {
		o.add(adviceKinds[a.Kind], theCluster, cmp.Or(a.Command, "flotilla store list"), "%s", a.Text).detail = a.Label
	}
}

// garbage observes why old versions are not deleted.
func (o *observer) garbage() {
	if why := o.Health.GCFailure; why != "" {
		o.add(gcFailing, theCluster, "flotilla gc show", "garbage collection fails, so old versions fill the disks: %s", why)
	}
	p := o.SafePoint
	if p == nil {
		return
	}
	b := p.Blocker
	if b != nil && o.keepsChain(safepoint.Hold(*b)) {
		if !p.At.Before(safepoint.Time(b.At).Add(-time.Millisecond)) { // the collect point may lie just before a hold
			return // this is intended, and a stalled chain has a finding of its own
		}
		b = nil
	}
	if b == nil && (o.Health.GCFailure != "" || o.Health.Unconfirmed != "") {
		return // the cause has a finding of its own
	}
	cause, command := "does not advance", "flotilla gc show"
	switch {
	case b == nil && p.Manual:
		cause, command = "moves only on request, because gc.enable is false", "flotilla gc run"
	case b == nil:
	case b.Kind == safepoint.Transaction:
		cause = fmt.Sprintf("is held by the transaction %d", b.At)
	default:
		cause = fmt.Sprintf("is held by the %s %q", b.Kind, b.Name)
	}
	if b != nil && p.Manual {
		cause += "; gc.enable is also false"
	}
	held := o.add(safePointHeld, theCluster, command, "old versions fill the disks: the safe point is %s old, and %s", span(o.clusterTime().Sub(p.At)), cause)
	if b == nil && slices.ContainsFunc(o.Holds, o.keepsChain) {
		held.after = twoHeartbeats + 2*p.Interval // a hold may just have moved by a day
	}
}
