package finding

import (
	"time"

	"github.com/flotillakv/flotilla/internal/extpb"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

const (
	// maxBackupAge leaves a nightly backup two hours to finish.
	maxBackupAge = 26 * time.Hour

	// maxFollowLag outlasts elections, and a restart of the command.
	maxFollowLag = 5 * extpb.MaxFollowInterval

	// overdueShare is the part of its hold's life after which a chain needs a layer. Of the default
	// life, it is maxBackupAge.
	overdueShare = float64(maxBackupAge) / float64(48*time.Hour)
)

func (o *observer) backups() {
	const create = "flotilla backup create URL"
	switch b := o.Backups.Whole; {
	case !o.Bootstrapped:
	case b == nil:
		o.add(noBackup, theCluster, create, "no backup of all keys has been reported")
	case b.Time.Sub(o.View.Now) > maxLead:
		o.add(backupOld, theCluster, create, "the last backup of all keys has a time in the future, so its age is unknown")
	case o.View.Now.Sub(b.Time) > maxBackupAge:
		o.add(backupOld, theCluster, create, "the last backup of all keys is %s old, so check the job that creates them", span(o.View.Now.Sub(b.Time)))
	}
}

// keepsChain reports whether a hold keeps the last time of a chain of backups.
func (o *observer) keepsChain(h safepoint.Hold) bool {
	chain, _ := extpb.ParseHoldName(h.Name)
	return chain != "" && h.Kind == safepoint.Service && h.Expires != safepoint.Never && o.View.Now.Before(safepoint.Time(h.Expires))
}

// chains observes the chains of backups whose holds no longer move.
func (o *observer) chains() {
	for _, h := range o.Holds {
		if !o.keepsChain(h) {
			continue
		}
		// A new hold is as old as the full backup has taken, which is no fault.
		now, moved, expires := o.View.Now, safepoint.Time(max(h.At, h.Since)), safepoint.Time(h.Expires)
		limit, command := time.Duration(overdueShare*float64(expires.Sub(moved))), "flotilla backup create URL --incremental"
		chain, followed := extpb.ParseHoldName(h.Name)
		if followed {
			limit, command = min(limit, maxFollowLag), "flotilla backup follow URL"
		}

		// A timestamp that was ahead of the clock does not tell when the hold has moved.
		end := safepoint.Time(h.At)
		if seen := o.moves[h.Key()].seen; moved.Sub(seen) > maxLead {
			moved, end = seen, seen
		}
		if now.Sub(moved) > limit {
			o.add(backupStalled, theCluster, command,
				"backup %s lacks the changes of the last %s, so check its job on %s; its hold keeps old versions for another %s, and then a full backup is needed",
				chain, span(now.Sub(end)), h.From, span(expires.Sub(now))).detail = h.Name
		}
	}
}
