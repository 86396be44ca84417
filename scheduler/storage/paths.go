package storage

import (
	"fmt"
	"strconv"
	"strings"
)

// The keys. Numbers are written with twenty digits, so that the order of the
// keys is that of the numbers.
const (
	root = "/flotilla/"

	// ClusterIDPath holds the identity of the cluster, written once.
	ClusterIDPath = root + "cluster_id"

	// LeaderPath holds the leading member, under its lease.
	LeaderPath = root + "leader"

	// PulsePath is written with each renewal of the leader's lease, and holds its length.
	PulsePath = root + "pulse"

	// IDPath holds the end of the newest block of ids.
	IDPath = root + "id"

	// TimestampPath holds the end of the newest window of timestamps.
	TimestampPath = root + "timestamp"

	// RevisionPath holds a number above all revisions of the topology.
	RevisionPath = root + "revision"

	// BootstrapPath exists once the cluster has its first region.
	BootstrapPath = root + "bootstrapped"

	// KindPath holds the kind of data of the cluster, as text. A bootstrapped cluster
	// without it holds raw keys, because it was created before kinds existed.
	KindPath = root + "kind"

	// EtcdFormatPath holds the format of new etcd keyspaces. Only 0.6.0 reads it, after a downgrade.
	EtcdFormatPath = root + "etcd_format"

	// LevelPath holds the feature level in force. Old clusters below level 2 lack the key.
	LevelPath = root + "level"

	// FeedsSincePath holds the time from which watches can rely on the reset times of regions.
	FeedsSincePath = root + "feeds_since"

	// FeedsRoundPath holds the progress of the resets of watches that kept replicas have caused.
	FeedsRoundPath = root + "feeds_round"

	// OutagesPath holds the times at which the whole cluster was down.
	OutagesPath = root + "outages"

	// RecoveriesPath holds the times at which keys may have lost writes in a recovery.
	RecoveriesPath = root + "recoveries"

	// FollowerPath exists if the cluster has an idle follower. It holds whether that has looked for a
	// promotion of the other site since the cluster's last start.
	FollowerPath = root + "follower"

	// LostPath holds the members without which the schedulers were recovered.
	LostPath = root + "lost"

	// SettingsPath holds the settings that administrators have changed while the cluster ran.
	SettingsPath = root + "settings"

	// SchedulerPrefix begins the paths of the members' records of their configurations.
	SchedulerPrefix = root + "scheduler/"

	// EndpointsPath holds the client addresses of the present and former members.
	EndpointsPath = root + "endpoints"

	// GatewaysPath holds the addresses of the gateways.
	GatewaysPath = root + "gateways"

	// PlanPath holds the staged changes and the last committed plan.
	PlanPath = root + "plan"

	// TakeoverPath exists from the recovery of a lost scheduler until the settings are confirmed.
	TakeoverPath = root + "takeover"

	// BackupPath and PartialBackupPath hold the newest reported backup of all keys, and of a prefix.
	BackupPath        = root + "backup/whole"
	PartialBackupPath = root + "backup/partial"

	// BackupListPath and PartialBackupListPath hold the reported backups with their restorable times.
	BackupListPath        = root + "backup/whole_list"
	PartialBackupListPath = root + "backup/partial_list"

	// BackupChecksPath holds the last result of flotilla backup check for each location.
	BackupChecksPath = root + "backup/checks"

	// EventPrefix begins the paths of the events of the audit log, and NewestEventPath holds the id
	// of the newest.
	EventPrefix     = root + "event/"
	NewestEventPath = root + "newest_event"

	// MemberTokenPath holds the secret with which a member proves that it has forwarded a request.
	MemberTokenPath = root + "member_token"

	// StorePrefix and RegionPrefix begin the paths of all stores and regions.
	StorePrefix  = root + "store/"
	RegionPrefix = root + "region/"

	// GCPointsPath holds the safe points of garbage collection. GCHoldPrefix begins the paths of
	// its holds. No other key lies between the two, so one read returns all.
	GCHoldPrefix = root + "gc/hold/"
	GCPointsPath = root + "gc/points"

	// GCKeyspacesPath holds the safe points of keyspaces. It follows GCPointsPath, where the read of
	// earlier releases ends, so they neither reject nor overwrite it.
	GCKeyspacesPath = GCPointsPath + "/keyspaces"

	// SafePointPath is where clients of TiKV look for the transaction safe point.
	SafePointPath = "/tidb/store/gcworker/saved_safe_point"
)

// StorePath returns the key of a store's descriptor.
func StorePath(id uint64) string { return fmt.Sprintf("%s%020d", StorePrefix, id) }

// RegionPath returns the key of a region's descriptor.
func RegionPath(id uint64) string { return fmt.Sprintf("%s%020d", RegionPrefix, id) }

// KeptPath returns the key of a store's kept peers, for which watches need no further reset.
func KeptPath(store uint64) string { return fmt.Sprintf("%skept/%020d", root, store) }

// EventPath returns the key of an event of the audit log.
func EventPath(id uint64) string { return fmt.Sprintf("%s%020d", EventPrefix, id) }

// SchedulerPath returns the key of a member's record of its configuration.
func SchedulerPath(member uint64) string { return fmt.Sprintf("%s%020d", SchedulerPrefix, member) }

// PriorityPath returns the key of a member's priority in elections.
func PriorityPath(member uint64) string { return fmt.Sprintf("%spriority/%020d", root, member) }

// ParseID reads the number back from a path with that prefix.
func ParseID(path, prefix string) (uint64, error) {
	digits, ok := strings.CutPrefix(path, prefix)
	id, err := strconv.ParseUint(digits, 10, 64)
	if !ok || err != nil || id == 0 || len(digits) != 20 {
		return 0, &Corrupt{path, "does not name a number under " + prefix}
	}
	return id, nil
}
