package finding

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/health"
)

var adviceKinds = [...]*Kind{health.LabelMissing: labelMissing, health.LabelUnused: labelUnused, health.LocationShared: zoneShared}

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
	if p == nil || p.Blocker == nil && (o.Health.GCFailure != "" || o.Health.Unconfirmed != "") {
		return // the cause has a finding of its own
	}
	cause, command := "it does not advance", "flotilla gc show"
	switch b := p.Blocker; {
	case b == nil && p.Manual:
		cause, command = "moves only on request, because gc.enable is false", "flotilla gc run"
	case b == nil:
	case b.Kind == safepoint.Transaction:
		cause = fmt.Sprintf("the transaction %d holds it", b.At)
	default:
		cause = fmt.Sprintf("the %s %q holds it", b.Kind, b.Name)
	}
	if p.Blocker != nil && p.Manual {
		cause += ", and gc.enable is false"
	}
	o.add(safePointHeld, theCluster, command, "the safe point is %s old and %s, so old versions fill the disks", span(o.View.Now.Sub(p.At)), cause)
}

// maxBackupAge leaves a nightly backup two hours to finish.
const maxBackupAge = 26 * time.Hour

func (o *observer) backups() {
	const create = "flotilla backup create URL"
	switch b := o.Backups.Whole; {
	case !o.Bootstrapped:
	case b == nil:
		o.add(noBackup, theCluster, create, "no backup of all keys has been reported")
	case o.View.Now.Sub(b.Time) > maxBackupAge:
		o.add(backupOld, theCluster, create, "the last backup of all keys is %s old, so check the job that creates them", span(o.View.Now.Sub(b.Time)))
	}
}
