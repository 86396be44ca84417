package finding

import (
	"cmp"
	"regexp"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

const (
	// maxBackupAge leaves a nightly backup two hours to finish.
	maxBackupAge = 26 * time.Hour

	// maxCheckAge lets a nightly check miss one night, or take much longer than the last.
	maxCheckAge = 50 * time.Hour

	// maxFollowLag outlasts elections, and a restart of the command.
	maxFollowLag = 5 * extpb.MaxFollowInterval

	// overdueShare is the part of its hold's life after which a chain needs a layer. Of the default
	// life, it is maxBackupAge.
	overdueShare = float64(maxBackupAge) / float64(48*time.Hour)
)

func (o *observer) backups() {
	const create = "flotilla backup create URL"
	switch b := o.Backups.Whole; {
	case !o.Bootstrapped, !o.expectsBackups():
	case b == nil:
		o.add(noBackup, theCluster, create, "no backup of all keys has been reported")
	case b.Time.Sub(o.clusterTime()) > maxLead:
		o.add(backupOld, theCluster, create, "the last backup of all keys has a time in the future, so its age is unknown")
	case o.clusterTime().Sub(b.Time) > maxBackupAge:
		o.add(backupOld, theCluster, create, "the last backup of all keys is %s old, so check the job that creates them", span(o.clusterTime().Sub(b.Time)))
	}
}

// backupChecks observes the results of flotilla backup check. A check that hangs, or cannot start,
// reports nothing, and so is noticed by the age of the last result.
func (o *observer) backupChecks() {
	if !o.expectsBackups() {
		return
	}

	for i, c := range o.BackupChecks {
		location, age := cmp.Or(c.Location, "its URL"), max(0, o.clusterTime().Sub(c.Time))
		// A job that has a new URL no longer checks the former one.
		superseded := slices.ContainsFunc(o.BackupChecks[:i], func(newer admin.BackupCheck) bool { return newer.Host == c.Host })
		switch {
		case c.Time.Before(o.Promoted) && o.clusterTime().Sub(o.Promoted) <= maxCheckAge:
			// The result is not about the present backups, whose first check is not overdue yet.
		case c.Fault != "":
			o.add(checkFailed, theCluster, "flotilla backup check URL",
				"the check of the backups at %.200s failed on %.64s %s ago: %s", location, c.Host, span(age), c.Fault).detail = c.Location
		case age > maxCheckAge && !superseded:
			o.add(checkOverdue, theCluster, "flotilla backup check URL",
				"the backups at %.200s were last checked %s ago, so look at the nightly check on %.64s, or add --forget if there is none",
				location, span(age), c.Host).detail = c.Location
		}
	}
}

// plainID matches the ids that are safe in a command. Any user with a hold chooses its name.
var plainID = regexp.MustCompile(`^[0-9A-Za-z.-]{1,64}$`)

func releaseCommand(chain string) string {
	if !plainID.MatchString(chain) {
		chain = "ID"
	}
	return "flotilla backup release --id " + chain
}

// keepsChain reports whether a hold keeps the last time of a chain of backups.
func (o *observer) keepsChain(h safepoint.Hold) bool {
	chain, _ := extpb.ParseHoldName(h.Name)
	return chain != "" && h.Kind == safepoint.Service && h.Expires != safepoint.Never && o.clusterTime().Before(safepoint.Time(h.Expires))
}

// chains observes the chains of backups whose holds no longer move.
func (o *observer) chains() {
	if !o.expectsBackups() {
		return
	}

	for _, h := range o.Holds {
		if !o.keepsChain(h) {
			continue
		}
		// A new hold is as old as the full backup has taken, which is no fault.
		now, moved, expires := o.clusterTime(), safepoint.Time(max(h.At, h.Since)), safepoint.Time(h.Expires)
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
				"backup %s lacks the changes of the last %s, so check its job on %s; its hold keeps old versions for another %s, and then a full backup is needed; "+
					"run %s if you have retired the job",
				chain, span(now.Sub(end)), h.From, span(expires.Sub(now)), releaseCommand(chain)).detail = h.Name
		}
	}
}
