package finding

import (
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

const (
	// With the wait of its kind, maxFollowerSilence gives a minute. A new leader counts the silence
	// from the beginning of its term, so an election adds nothing to it.
	maxFollowerSilence = time.Minute - twoHeartbeats

	// maxStandbyLag is twice the longest interval of a continuous backup.
	maxStandbyLag = 2 * time.Minute

	// maxSourceLead is the difference of the clocks for which a promotion allows by default.
	maxSourceLead = 5 * time.Second

	// maxIdleSilence is longer than an idle follower waits for storage that does not respond.
	maxIdleSilence = 30 * time.Second

	// maxPromotion is ten times as long as a promotion should take.
	maxPromotion = 5 * time.Minute

	// firstBackupDelay is how long a promoted cluster has to report a backup of its own.
	firstBackupDelay = 15 * time.Minute
)

// serves reports whether the cluster serves applications. That is assumed while its role is unknown.
func (s *State) serves() bool { return s.Standby.Role == "" || s.Standby.Role == admin.RoleServing }

// follows reports whether the cluster has the keys of another cluster, or is permitted to load them.
func (s *State) follows() bool { return s.Standby.Follower != nil }

// expectsBackups reports whether the cluster should have a current backup. A standby cannot be backed
// up, so its backups begin after its promotion.
func (s *State) expectsBackups() bool {
	justPromoted := !s.Promoted.IsZero() && s.clusterTime().Sub(s.Promoted) < firstBackupDelay
	return !s.follows() && !justPromoted
}

// role observes the cluster as one of two sites.
func (o *observer) role() {
	switch o.Standby.Role {
	case admin.RoleServing:
		o.servingSite()
	case admin.RoleDemoted:
		o.demotion()
	case admin.RoleStandby:
		o.standbyLag(o.follower())
		o.sourceLead()
		o.rawKeysAtSource()
		o.credentials()
	case admin.RolePromoting:
		o.promotion()
		o.rawKeysAtSource()
	}
}

func (o *observer) servingSite() {
	if o.Standby.Rehearsal {
		o.add(rehearsing, theCluster, "flotilla standby demote",
			"the cluster rehearses a promotion, so it gets no changes of its source and protects nothing; "+
				"after the test, demote it and run flotilla standby reload")
		return
	}

	const keepsServing = "so this cluster would keep serving if the other site were promoted"
	switch f := o.Standby.Idle; {
	case f == nil:
	case fromSeconds(f.SilentSeconds) >= maxIdleSilence:
		o.add(otherSiteUnchecked, theCluster, "flotilla standby follow URL --wait", "%s has not reported for at least %s, %s; start it",
			onHost("the idle follower", f.Host), span(fromSeconds(f.SilentSeconds)), keepsServing)
	case f.Problem != "" && f.Unused:
		o.add(standbyNotBegun, theCluster, "flotilla backup list URL", "the cluster is empty and is no standby yet, because %s cannot load a backup: %s",
			onHost("its follower", f.Host), f.Problem)
	case f.Problem != "":
		o.add(otherSiteUnchecked, theCluster, "flotilla backup list URL", "%s cannot check the other site's backups, %s: %s",
			onHost("the idle follower", f.Host), keepsServing, f.Problem)
	}
}

func onHost(name, host string) string {
	if host == "" {
		return name
	}
	return fmt.Sprintf("%s on %.64s", name, host)
}

func (o *observer) demotion() {
	if o.Standby.Loading {
		o.add(demoted, theCluster, "flotilla standby follow URL",
			"the cluster is demoted and serves no application; it becomes a standby when its follower begins to load a backup")
		o.follower()
		return
	}

	switch successor := o.Standby.Successor; {
	case o.Standby.Yielded:
		var after string
		if successor != nil { // the servers of an earlier release cannot record it
			after = " after " + successor.Copied.Time.Format(time.RFC3339)
		}
		o.add(demotedItself, theCluster, "flotilla backup create URL",
			"the cluster has demoted itself, because the other site was promoted; it keeps its keys, and may have writes%s "+
				"which the other site lacks; save them at a new URL, and then run flotilla standby reload, which deletes them", after)
	case successor != nil:
		o.add(demoted, theCluster, "flotilla standby reload",
			"the cluster is demoted and serves no application, and the other site has taken its place; make it a standby in turn")
	default:
		o.add(demoted, theCluster, "flotilla standby reload",
			"the cluster is demoted and serves no application; once its standby is promoted, make it a standby in turn, "+
				"or call the switch off with flotilla standby resume")
	}
}

// follower observes the process of flotilla standby follow. It returns the end of a sentence about the
// follower's fault, or "".
func (o *observer) follower() (fault string) {
	f := o.Standby.Follower
	if f == nil {
		return ""
	}

	name := onHost("the standby's follower", f.Host)

	// The problem of a silent follower may have been solved since its last report.
	switch silence := fromSeconds(f.SilentSeconds); {
	case silence >= maxFollowerSilence:
		o.add(followerStopped, theCluster, "flotilla standby follow URL",
			"%s has not reported for at least %s, so no changes of the source arrive; start it", name, span(silence))
		return "has stopped"
	case f.Problem != "":
		o.add(followerBlocked, theCluster, "flotilla backup list URL", "%s cannot advance: %s", name, f.Problem)
		return "cannot advance"
	}
	return ""
}

// standbyLag takes the result of follower. A load takes as long as the data needs, so its lag is no fault.
func (o *observer) standbyLag(followerFault string) {
	lag := fromSeconds(o.Standby.LagSeconds)
	if o.Standby.Loading || lag <= maxStandbyLag {
		return
	}

	const behind = "the standby is %s behind its source, and a promotion would lose the later writes"
	switch {
	case followerFault != "":
		o.add(standbyLags, theCluster, "flotilla status --watch", behind+"; its follower %s", span(lag), followerFault)
	case o.Standby.SourceDemoted:
		o.add(standbyLags, theCluster, "flotilla standby promote --planned",
			"the source's backups ended %s ago, when it was demoted; promote the standby, or check the source's backup job if it serves again",
			span(lag))
	default:
		o.add(standbyLags, theCluster, "flotilla backup list URL",
			behind+"; check that the source and its backup job run, and that the follower keeps up", span(lag))
	}
}

// sourceLead sees the lead best just after each layer, so its kind lingers until the next one.
func (o *observer) sourceLead() {
	if lead := fromSeconds(o.Standby.AheadSeconds); lead > maxSourceLead {
		o.add(sourceAhead, theCluster, "flotilla status",
			"the source's time is at least %s ahead of the standby's, so the lag is unknown, and a promotion would have to wait; "+
				"check the clocks and the findings of both sites", span(lead))
	}
}

func (o *observer) promotion() {
	if age := o.clusterTime().Sub(o.Standby.Since); age > maxPromotion {
		o.add(promotionUnfinished, theCluster, "flotilla standby promote",
			"the promotion began %s ago, and no application is served until it has finished; "+
				"unless the command is still running, run it again", span(age))
	}
}

func (o *observer) rawKeysAtSource() {
	names := o.Standby.RawKeyspaces
	if len(names) == 0 {
		return
	}

	noun := "keyspaces"
	if len(names) == 1 {
		noun = "keyspace"
	}
	o.add(standbyLacksRawKeys, theCluster, "flotilla keyspace list",
		"the source has raw keys in %s %s, which a standby does not copy; they will be missing after a promotion", noun, enumerate(names))
}

// credentials observes what a standby rejects, although its source accepts it.
func (o *observer) credentials() {
	if len(o.RekeyedAtSource) > 0 {
		o.add(standbyNeedsRekey, theCluster, "flotilla app rekey NAME",
			"the source has replaced the key of %s, so the standby has revoked its own folders and tokens too; "+
				"write new ones before a promotion", enumerate(o.RekeyedAtSource))
	}
	if len(o.RevokedOnlyHere) > 0 {
		o.add(revokedOnStandby, theCluster, "flotilla access show",
			"the standby has revoked %s, which the site that serves may still accept; revoke the same there", enumerate(o.RevokedOnlyHere))
	}
}

func fromSeconds(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }
