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

const (
	// anElection is longer than a region needs to elect a leader and report it.
	anElection = 5 * time.Second

	// twoHeartbeats is long enough for a second heartbeat to confirm what one has reported.
	twoHeartbeats = 15 * time.Second

	// twoProbes is the same for the probes of the schedulers.
	twoProbes = ProbeEvery * 3 / 2

	// calm is how long a measured value must stay below its threshold.
	calm = 30 * time.Second

	manual = "docs/operate/"
)

// ProbeEvery is how often the leader should ask the other schedulers for State.Members.
const ProbeEvery = 2 * time.Second

var (
	noMajority   = &Kind{"regions-without-majority", admin.SeverityCritical, manual + "lost-majority.md", 0, 0}
	noLeader     = &Kind{"regions-without-leader", admin.SeverityCritical, manual + "troubleshoot.md#what-flotilla-status-says", anElection, 0}
	noRegion     = &Kind{"keys-without-region", admin.SeverityCritical, manual + "lost-scheduler.md", anElection, 0}
	diskFull     = &Kind{"disk-full", admin.SeverityCritical, manual + "disk-full.md#free-some-space", 0, 0}
	inconsistent = &Kind{"replicas-differ", admin.SeverityCritical, manual + "damage.md#no-majority-agrees", 0, 0}
	unsecured    = &Kind{"process-unsecured", admin.SeverityCritical, manual + "access.md#a-process-is-unsecured", 0, 0}

	noStores      = &Kind{"waiting-for-stores", admin.SeverityWarning, manual + "deploy.md#start-the-cluster", anElection, 0}
	storeDown     = &Kind{"store-down", admin.SeverityWarning, manual + "troubleshoot.md#a-store-is-silent-or-disconnected", 0, 0}
	schedulerDown = &Kind{"scheduler-down", admin.SeverityWarning, manual + "schedulers.md#replace-a-member", twoProbes, 0}
	linkBroken    = &Kind{"link-broken", admin.SeverityWarning, manual + "network.md#a-link-is-broken", twoProbes, 0}
	short         = &Kind{"regions-short-of-replicas", admin.SeverityWarning, manual + "troubleshoot.md#what-flotilla-status-says", anElection, 0}
	quarantined   = &Kind{"replica-quarantined", admin.SeverityWarning, manual + "damage.md#a-replica-is-quarantined", 0, time.Hour}
	storeSlow     = &Kind{"store-slow", admin.SeverityWarning, manual + "storage.md#a-disk-is-slow-hangs-or-fails", twoHeartbeats, calm}
	unconfirmed   = &Kind{"settings-unconfirmed", admin.SeverityWarning, manual + "lost-scheduler.md#the-settings-are-not-confirmed", 0, 0}
	drainStalled  = &Kind{"drain-stalled", admin.SeverityWarning, manual + "scale.md#without-a-plan", time.Minute, 0}
	paused        = &Kind{"transfers-paused", admin.SeverityWarning, manual + "transfers.md#change-the-limits", 0, 0}
	gcFailing     = &Kind{"gc-failing", admin.SeverityWarning, manual + "gc.md#garbage-collection-fails", 0, 0}
	safePointHeld = &Kind{"safe-point-held", admin.SeverityWarning, manual + "gc.md#see-what-holds-the-safe-point", twoHeartbeats, 0}
	certificate   = &Kind{"certificate-expiring", admin.SeverityWarning, manual + "renew.md", 0, 0}
	clocksDiffer  = &Kind{"clocks-differ", admin.SeverityWarning, "docs/reference/limits.md#clocks", twoHeartbeats, calm}
	hotRegion     = &Kind{"region-hot", admin.SeverityWarning, manual + "balance.md#one-store-gets-most-of-the-traffic", calm, calm}
	zoneShared    = &Kind{"zone-shared", admin.SeverityWarning, manual + "zones.md#plan-the-zones", 0, 0}
	labelMissing  = &Kind{"label-missing", admin.SeverityWarning, manual + "zones.md#label-the-stores", 0, 0}
	labelUnused   = &Kind{"label-unused", admin.SeverityWarning, manual + "zones.md#label-the-stores", 0, 0}
	backupStalled = &Kind{"backup-stalled", admin.SeverityWarning, manual + "backup-chains.md#a-chain-has-stalled", 0, 0}
	backupOld     = &Kind{"backup-old", admin.SeverityWarning, manual + "backup.md#run-it-every-night", 0, 0}

	timestampsAhead = &Kind{"timestamps-ahead", admin.SeverityWarning, manual + "troubleshoot.md#timestamps-are-ahead-of-the-clock", 0, 0}

	keyspacesUnknown   = &Kind{"keyspaces-unknown", admin.SeverityCritical, manual + "lost-scheduler.md#check-the-keyspaces-and-rights", 0, 0}
	keyspaceFull       = &Kind{"keyspace-full", admin.SeverityCritical, manual + "quotas.md#a-keyspace-is-full", 0, 0}
	keyspaceNearlyFull = &Kind{"keyspace-nearly-full", admin.SeverityWarning, manual + "quotas.md#a-keyspace-is-full", twoHeartbeats, 0}

	noReports = &Kind{"waiting-for-reports", admin.SeverityInfo, manual + "troubleshoot.md#what-flotilla-status-says", 0, 0}
	diskLow   = &Kind{"disk-low", admin.SeverityInfo, manual + "storage.md#plan-the-disk-space", 0, calm}
	noBackup  = &Kind{"no-backup", admin.SeverityInfo, manual + "backup.md#create-a-backup", 0, 0}
)

// Kinds lists all kinds in the order of a list of findings: the worst first, and causes before their
// effects. A released code keeps its name and its severity, because alerts match them.
var Kinds = []*Kind{
	noMajority, noLeader, noRegion, diskFull, inconsistent, keyspacesUnknown, keyspaceFull, unsecured,
	noStores, storeDown, schedulerDown, linkBroken, short, quarantined, storeSlow, unconfirmed, drainStalled, paused, gcFailing,
	safePointHeld, certificate, clocksDiffer, timestampsAhead, hotRegion, zoneShared, labelMissing, labelUnused,
	backupStalled, backupOld, keyspaceNearlyFull,
	noReports, diskLow, noBackup,
}
