package finding

import (
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

// Kind is what all findings of one code have in common.
type Kind struct {
	Code     string
	Severity string
	Manual   string

	after  time.Duration // how long it must be observed without a break before it is listed
	linger time.Duration // how long it stays listed after it was last observed
}

func newKind(code, severity string, after, linger time.Duration) *Kind {
	return &Kind{Code: code, Severity: severity, Manual: manual + "#" + code, after: after, linger: linger}
}

const (
	// anElection is longer than a region needs to elect a leader and report it.
	anElection = 5 * time.Second

	// twoHeartbeats is long enough for a second heartbeat to confirm what one has reported.
	twoHeartbeats = 15 * time.Second

	// twoProbes is the same for the probes of the schedulers.
	twoProbes = ProbeEvery * 3 / 2

	// calm is how long a measured value must stay below its threshold.
	calm = 30 * time.Second

	// manual is the page that has a section for each kind, whose anchor is the code.
	manual = "docs/repair/troubleshoot.md"
)

// ProbeEvery is how often the leader should ask the other schedulers for State.Members.
const ProbeEvery = 2 * time.Second

var (
	noMajority   = newKind("regions-without-majority", admin.SeverityCritical, 0, 0)
	noLeader     = newKind("regions-without-leader", admin.SeverityCritical, anElection, 0)
	noRegion     = newKind("keys-without-region", admin.SeverityCritical, anElection, 0)
	diskFull     = newKind("disk-full", admin.SeverityCritical, 0, 0)
	inconsistent = newKind("replicas-differ", admin.SeverityCritical, 0, 0)
	unsecured    = newKind("process-unsecured", admin.SeverityCritical, 0, 0)

	gatewaysDown  = newKind("gateways-down", admin.SeverityCritical, 0, 0)
	hostDown      = newKind("host-down", admin.SeverityWarning, twoProbes, 0)
	gatewayDown   = newKind("gateway-down", admin.SeverityWarning, 0, 0)
	singleReplica = newKind("single-replica", admin.SeverityWarning, 0, 0)

	noStores      = newKind("waiting-for-stores", admin.SeverityWarning, anElection, 0)
	storeDown     = newKind("store-down", admin.SeverityWarning, 0, 0)
	schedulerDown = newKind("scheduler-down", admin.SeverityWarning, twoProbes, 0)
	linkBroken    = newKind("link-broken", admin.SeverityWarning, twoProbes, 0)
	short         = newKind("regions-short-of-replicas", admin.SeverityWarning, anElection, 0)
	quarantined   = newKind("replica-quarantined", admin.SeverityWarning, 0, time.Hour)
	storeSlow     = newKind("store-slow", admin.SeverityWarning, twoHeartbeats, calm)
	unconfirmed   = newKind("settings-unconfirmed", admin.SeverityWarning, 0, 0)
	drainStalled  = newKind("drain-stalled", admin.SeverityWarning, time.Minute, 0)
	paused        = newKind("transfers-paused", admin.SeverityWarning, 0, 0)
	gcFailing     = newKind("gc-failing", admin.SeverityWarning, 0, 0)
	safePointHeld = newKind("safe-point-held", admin.SeverityWarning, twoHeartbeats, 0)
	certificate   = newKind("certificate-expiring", admin.SeverityWarning, 0, 0)
	clocksDiffer  = newKind("clocks-differ", admin.SeverityWarning, twoHeartbeats, calm)
	hotRegion     = newKind("region-hot", admin.SeverityWarning, calm, calm)
	zoneShared    = newKind("zone-shared", admin.SeverityWarning, 0, 0)
	labelMissing  = newKind("label-missing", admin.SeverityWarning, 0, 0)
	labelUnused   = newKind("label-unused", admin.SeverityWarning, 0, 0)
	backupStalled = newKind("backup-stalled", admin.SeverityWarning, 0, 0)
	backupOld     = newKind("backup-old", admin.SeverityWarning, 0, 0)

	checkFailed  = newKind("backup-check-failed", admin.SeverityWarning, 0, 0)
	checkOverdue = newKind("backup-check-overdue", admin.SeverityWarning, 0, 0)
	diskFilling  = newKind("disk-filling", admin.SeverityWarning, twoHeartbeats, calm)

	timestampsAhead = newKind("timestamps-ahead", admin.SeverityWarning, 0, 0)

	settingsDiffer   = newKind("settings-differ", admin.SeverityWarning, 0, 0)
	settingTemporary = newKind("setting-temporary", admin.SeverityInfo, 0, 0)

	leaderZoneUnknown = newKind("leader-zone-unknown", admin.SeverityWarning, 0, 0)
	isolationUnmet    = newKind("isolation-unmet", admin.SeverityWarning, 0, 0)

	keyspacesUnknown   = newKind("keyspaces-unknown", admin.SeverityCritical, 0, 0)
	keyspaceFull       = newKind("keyspace-full", admin.SeverityCritical, 0, 0)
	keyspaceNearlyFull = newKind("keyspace-nearly-full", admin.SeverityWarning, twoHeartbeats, 0)

	etcdPortUnopened = newKind("etcd-port-unopened", admin.SeverityWarning, twoHeartbeats, 0)
	etcdUnserved     = newKind("etcd-keyspace-unserved", admin.SeverityWarning, twoHeartbeats, 0)

	applicationLockedOut = newKind("application-locked-out", admin.SeverityCritical, 0, 0)
	applicationRejected  = newKind("application-rejected", admin.SeverityWarning, 0, 0)
	tokenExpiring        = newKind("token-expiring", admin.SeverityWarning, 0, 0)
	revokedUsed          = newKind("revoked-credential-used", admin.SeverityInfo, 0, 0)

	applicationLimited = newKind("application-limited", admin.SeverityWarning, 0, 0)
	responseTooLarge   = newKind("response-too-large", admin.SeverityWarning, 0, 0)

	promotionUnfinished = newKind("promotion-unfinished", admin.SeverityCritical, 0, 0)
	demotedItself       = newKind("cluster-demoted-itself", admin.SeverityCritical, 0, 0)
	rehearsing          = newKind("promotion-rehearsed", admin.SeverityWarning, 0, 0)
	standbyNotBegun     = newKind("standby-not-begun", admin.SeverityWarning, time.Minute, 0)
	otherSiteUnchecked  = newKind("other-site-unchecked", admin.SeverityWarning, time.Minute, 0)
	sourceAhead         = newKind("standby-source-ahead", admin.SeverityWarning, 0, maxStandbyLag)
	followerStopped     = newKind("standby-follower-stopped", admin.SeverityWarning, twoHeartbeats, 0)
	followerBlocked     = newKind("standby-follower-blocked", admin.SeverityWarning, time.Minute, 0)
	standbyLags         = newKind("standby-lagging", admin.SeverityWarning, twoHeartbeats, 0)
	standbyLacksRawKeys = newKind("standby-lacks-raw-keys", admin.SeverityInfo, 0, 0)
	standbyNeedsRekey   = newKind("standby-folder-revoked", admin.SeverityInfo, 0, 0)
	revokedOnStandby    = newKind("revoked-only-on-standby", admin.SeverityInfo, 0, 0)
	demoted             = newKind("cluster-demoted", admin.SeverityInfo, 0, 0)

	noReports = newKind("waiting-for-reports", admin.SeverityInfo, 0, 0)
	diskLow   = newKind("disk-low", admin.SeverityInfo, 0, calm)
	noBackup  = newKind("no-backup", admin.SeverityInfo, 0, 0)
)

// Kinds lists all kinds in the order of a list of findings: the worst first, and causes before their
// effects. A released code keeps its name and its severity, because alerts match them.
var Kinds = []*Kind{
	noMajority, noLeader, noRegion, diskFull, inconsistent, keyspacesUnknown, keyspaceFull, unsecured,
	gatewaysDown, applicationLockedOut, promotionUnfinished, demotedItself,
	noStores, hostDown, storeDown, schedulerDown, gatewayDown, linkBroken, short, singleReplica,
	quarantined, storeSlow, unconfirmed, settingsDiffer,
	drainStalled, paused, gcFailing,
	safePointHeld, certificate, tokenExpiring, clocksDiffer, timestampsAhead, hotRegion, zoneShared, labelMissing, labelUnused,
	leaderZoneUnknown, isolationUnmet, backupStalled, backupOld, checkFailed, checkOverdue, diskFilling, keyspaceNearlyFull,
	etcdPortUnopened, etcdUnserved, responseTooLarge, applicationLimited, applicationRejected,
	standbyNotBegun, followerStopped, followerBlocked, standbyLags, sourceAhead, rehearsing, otherSiteUnchecked,
	noReports, diskLow, noBackup, settingTemporary, revokedUsed, demoted,
	standbyNeedsRekey, revokedOnStandby, standbyLacksRawKeys,
}
