package extpb_test

import (
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/transferwire"
	"github.com/flotillakv/flotilla/proto/gcpb"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/proto/refusal"
	"github.com/flotillakv/flotilla/proto/storefacts"
	"github.com/flotillakv/flotilla/raftstore/raftframe"
)

var goldenCases = []goldenCase{
	{"kind",
		func(b []byte, n uint64) []byte { return kind.Append(b, kind.Kind(text(n))) },
		func(b []byte) any { return all(kind.Of(b)) }},
	{"level",
		func(b []byte, n uint64) []byte { return kind.AppendLevel(b, n) },
		func(b []byte) any { return kind.LevelOf(b) }},
	{"level in force",
		func(b []byte, n uint64) []byte { return kind.AppendInForce(b, n) },
		func(b []byte) any { return kind.InForce(b) }},
	{"timestamp",
		func(b []byte, n uint64) []byte { return kind.AppendTimestamp(b, n) },
		func(b []byte) any { return kind.TimestampOf(b) }},
	{"position",
		func(b []byte, n uint64) []byte { (*extpb.StoreFields)(&b).SetPosition(n); return b },
		func(b []byte) any { return (*extpb.StoreFields)(&b).Position() }},
	{"old copy",
		func(b []byte, _ uint64) []byte { (*extpb.PeerReportFields)(&b).AddOldCopy(true); return b },
		func(b []byte) any { return (*extpb.PeerReportFields)(&b).OldCopy() }},
	{"silent",
		func(b []byte, _ uint64) []byte { (*extpb.PeerReportFields)(&b).AddSilent(true); return b },
		func(b []byte) any { return (*extpb.PeerReportFields)(&b).Silent() }},
	{"store report",
		func(b []byte, n uint64) []byte {
			f := (*extpb.StoreReportFields)(&b)
			f.AddComplete(true)
			if n != 0 {
				f.AddRestored(true)
			}
			return b
		},
		func(b []byte) any { f := extpb.StoreReportFields(b); return all(f.Complete(), f.Restored()) }},
	{"latest date",
		func(b []byte, n uint64) []byte { (*extpb.ClusterFields)(&b).AddLatestDate(n); return b },
		func(b []byte) any { return (*extpb.ClusterFields)(&b).LatestDate() }},
	{"recovery",
		func(b []byte, n uint64) []byte {
			(*extpb.PeerReportFields)(&b).AddAppliedFloor(n)
			(*extpb.PeerReportFields)(&b).AddMergeSource(2 * n)
			(*extpb.PeerReportFields)(&b).AddDissolving(n != 0)
			(*extpb.StoreReportFields)(&b).AddFollowsExtendedPlan(n != 0)
			plan := (*extpb.RecoveryPlanFields)(&b)
			plan.AddFloor(3 * n)
			plan.AddFloorRegions(list(n))
			plan.AddSources(list(2 * n))
			return b
		},
		func(b []byte) any {
			peer, plan := (*extpb.PeerReportFields)(&b), (*extpb.RecoveryPlanFields)(&b)
			return all(peer.AppliedFloor(), peer.MergeSource(), peer.Dissolving(), (*extpb.StoreReportFields)(&b).FollowsExtendedPlan(),
				plan.Floor(), plan.FloorRegions().All(), plan.Sources().All())
		}},
	{"collect point",
		func(b []byte, n uint64) []byte { return gcpb.AppendCollectPoint(b, n) },
		func(b []byte) any { return gcpb.CollectPointOf(b) }},
	{"release",
		func(b []byte, n uint64) []byte { return storefacts.AppendRelease(b, text(n)) },
		func(b []byte) any { return all(storefacts.Release(b)) }},
	{"facts",
		func(b []byte, n uint64) []byte {
			facts := storefacts.Facts{Interval: time.Duration(n), SplitBytes: 2 * n, SplitKeys: 3 * n, MaxBytes: 4 * n}
			return storefacts.Append(b, facts)
		},
		func(b []byte) any { return storefacts.Of(b) }},
	{"decided",
		func(b []byte, _ uint64) []byte {
			m := &kvrpcpb.ResolveLockRequest{XXX_unrecognized: b}
			extpb.ResolveLockRequest(m).AddDecided(true)
			return m.XXX_unrecognized
		},
		func(b []byte) any { return (*extpb.ResolveLockRequestFields)(&b).Decided() }},
	{"command mark",
		func(b []byte, n uint64) []byte {
			m := &pdpb.RegionHeartbeatResponse{XXX_unrecognized: b}
			refusal.Mark(m, n)
			return m.XXX_unrecognized
		},
		func(b []byte) any { return refusal.MarkOf(&pdpb.RegionHeartbeatResponse{XXX_unrecognized: b}) }},
	{"refusal",
		func(b []byte, n uint64) []byte {
			m := &pdpb.RegionHeartbeatRequest{XXX_unrecognized: b}
			(&refusal.Refusal{Mark: n, Why: text(n), Final: n > 5}).Attach(m)
			return m.XXX_unrecognized
		},
		func(b []byte) any { return refusal.Of(&pdpb.RegionHeartbeatRequest{XXX_unrecognized: b}) }},
	{"raft frame",
		func(b []byte, n uint64) []byte {
			var w raftframe.Writer
			w.AddCompact(&raft_serverpb.RaftMessage{RegionId: n, RegionEpoch: &metapb.RegionEpoch{}, Message: &eraftpb.Message{}})
			return append(b, w.Frame().XXX_unrecognized...)
		},
		func(b []byte) any {
			count := 0
			err := raftframe.Read(&tikvpb.BatchRaftMessage{XXX_unrecognized: b}, 1, 2, nil, func(*raftframe.Message) error {
				count++
				return nil
			})
			return all(count, err)
		}},
	viewCase("serves placeholders",
		func(f *extpb.StoreFields, n uint64) { f.AddServesPlaceholders(n != 0) },
		func(f *extpb.StoreFields) any { return f.ServesPlaceholders() }),
	viewCase("single process",
		func(f *extpb.StoreFields, n uint64) { f.AddSingleProcess(n != 0) },
		func(f *extpb.StoreFields) any { return f.SingleProcess() }),
	viewCase("staged",
		func(f *extpb.StoreFields, n uint64) { f.SetStaged(n != 0) },
		func(f *extpb.StoreFields) any { return f.Staged() }),
	viewCase("settings",
		func(f *extpb.StoreFields, n uint64) { extpb.SettingsCopy{Revision: n, Body: []byte(text(n))}.AddTo(f) },
		func(f *extpb.StoreFields) any {
			c := extpb.SettingsOf(f)
			f.RemoveSettings()
			return all(c, *f)
		}),
	viewCase("settings stamp",
		func(f *extpb.StoreStatsFields, n uint64) {
			f.AddSettingsStamp(extpb.SettingsCopy{Revision: n, Body: []byte(text(n))}.Stamp())
		},
		func(f *extpb.StoreStatsFields) any { return all(f.SettingsStamp()) }),
	viewCase("settings wanted",
		func(f *extpb.ClusterFields, _ uint64) { f.AddSettingsWanted(true) },
		func(f *extpb.ClusterFields) any { return f.HasSettingsWanted() }),
	viewCase("vitals",
		func(f *extpb.StoreStatsFields, n uint64) {
			f.AddVitals(extpb.Vitals{
				Clock: time.UnixMilli(int64(n)), Certificate: time.UnixMilli(int64(2 * n)), Authority: time.UnixMilli(int64(3 * n)),
				Inconsistent: 4 * n, InconsistentRegion: 5 * n, Quarantined: 6 * n, Unsecured: n != 0,
			})
		},
		func(f *extpb.StoreStatsFields) any { return f.Vitals() }),
	viewCase("replicas",
		func(f *extpb.StoreStatsFields, n uint64) { f.AddReplicas(extpb.Replicas{HighestID: n, Kept: list(n)}) },
		func(f *extpb.StoreStatsFields) any { return f.Replicas() }),
	viewCase("reset round",
		func(f *extpb.StoreStatsFields, n uint64) { f.AddResetRound(n) },
		func(f *extpb.StoreStatsFields) any { return all(f.ResetRound(), f.HasResetRound()) }),
	{"transfer limits",
		func(b []byte, n uint64) []byte {
			m := &pdpb.StoreStats{XXX_unrecognized: b}
			transferwire.AddOwnLimits(m, transferwire.Limits{Send: transferwire.Limit{BytesPerSecond: int64(n)}})
			return m.XXX_unrecognized
		},
		func(b []byte) any { return all(transferwire.OwnLimits(&pdpb.StoreStats{XXX_unrecognized: b})) }},
	{"transfer report",
		func(b []byte, n uint64) []byte {
			return append(b, transferwire.Request(transferwire.Report{Store: n}).XXX_unrecognized...)
		},
		func(b []byte) any {
			return all(transferwire.ReportOf(&pdpb.RegionHeartbeatRequest{XXX_unrecognized: b}))
		}},
	viewCase("transfers wanted",
		func(f *extpb.StoreHeartbeatResponseFields, _ uint64) { f.AddTransfersWanted(true) },
		func(f *extpb.StoreHeartbeatResponseFields) any { return f.HasTransfersWanted() }),
	viewCase("backup report",
		func(f *extpb.GetClusterConfigRequestFields, n uint64) {
			r := extpb.BackupReport{ID: text(n), Time: time.UnixMilli(int64(n)), Partial: n != 0, Keys: 2 * n, Bytes: 3 * n}
			*f = append(*f, r.Fields()...)
		},
		func(f *extpb.GetClusterConfigRequestFields) any { return all(f.BackupReport(), f.BackupWithdrawn()) }),
	viewCase("forwards own service",
		func(f *extpb.GetMembersResponseFields, n uint64) { f.AddForwardsOwnService(n != 0) },
		func(f *extpb.GetMembersResponseFields) any { return f.ForwardsOwnService() }),
	viewCase("configuration of a store",
		func(f *extpb.StoreStatsFields, n uint64) { f.AddConfig([]byte(text(n))) },
		func(f *extpb.StoreStatsFields) any { return string(f.Config()) }),
	viewCase("a member applies stored keys",
		func(f *extpb.GetMembersResponseFields, n uint64) { f.AddAppliesStoredKeys(n != 0) },
		func(f *extpb.GetMembersResponseFields) any { return f.AppliesStoredKeys() }),
	viewCase("zone of a member",
		func(f *extpb.GetMembersResponseFields, n uint64) { f.AddZone(text(n)) },
		func(f *extpb.GetMembersResponseFields) any { return f.Zone() }),
	viewCase("backup withdrawal",
		func(f *extpb.GetClusterConfigRequestFields, n uint64) {
			*f = append(*f, extpb.BackupWithdrawal(text(n), n != 0)...)
		},
		func(f *extpb.GetClusterConfigRequestFields) any { return all(f.BackupReport(), f.BackupWithdrawn()) }),
	viewCase("backup details",
		func(f *extpb.GetClusterConfigRequestFields, n uint64) { f.AddBackupDetails([]byte(text(n))) },
		func(f *extpb.GetClusterConfigRequestFields) any { return string(f.BackupDetails()) }),
	viewCase("backup check",
		func(f *extpb.GetClusterConfigRequestFields, n uint64) { f.AddBackupCheck([]byte(text(n))) },
		func(f *extpb.GetClusterConfigRequestFields) any { return string(f.BackupCheck()) }),
	viewCase("catalog report",
		func(f *extpb.GetClusterConfigRequestFields, n uint64) {
			r := keyspace.Report{
				Store: n, Stamp: keyspace.Stamp{Revision: 2 * n, Sum: uint32(3 * n)}, Secured: n != 0, Offer: []byte(text(n)),
			}
			*f = append(*f, keyspace.EncodeReport(r)...)
		},
		func(f *extpb.GetClusterConfigRequestFields) any { return keyspace.DecodeReport(f) }),
	viewCase("catalog update",
		func(f *extpb.ClusterFields, n uint64) {
			u := keyspace.Update{Catalog: []byte(text(n)), Wanted: n != 0}
			*f = append(*f, keyspace.EncodeUpdate(u)...)
		},
		func(f *extpb.ClusterFields) any { return keyspace.DecodeUpdate(f) }),
	viewCase("collect points of keyspaces",
		func(f *extpb.GetGCSafePointResponseFields, n uint64) { f.AddKeyspaceCollectPoints([]uint64{7, n}) },
		func(f *extpb.GetGCSafePointResponseFields) any { return []byte(f.KeyspaceCollectPoints()) }),
	viewCase("all keyspaces",
		func(f *extpb.ContextFields, _ uint64) { f.AddAllKeyspaces(true) },
		func(f *extpb.ContextFields) any { return f.AllKeyspaces() }),
	viewCase("keyspace",
		func(f *extpb.ContextFields, n uint64) { f.AddKeyspace(uint32(n) + 1) },
		func(f *extpb.ContextFields) any { return f.Keyspace() }),
	viewCase("claim",
		func(f *extpb.ContextFields, n uint64) { f.AddClaim(n) },
		func(f *extpb.ContextFields) any { return f.Claim() }),
	viewCase("keep overdue",
		func(f *extpb.ContextFields, _ uint64) { f.AddKeepOverdue(true) },
		func(f *extpb.ContextFields) any { return f.KeepOverdue() }),
	viewCase("reads compressed etcd",
		func(f *extpb.ContextFields, _ uint64) { f.AddReadsCompressedEtcd(true) },
		func(f *extpb.ContextFields) any { return f.ReadsCompressedEtcd() }),
	viewCase("verify",
		func(f *extpb.ScanRequestFields, _ uint64) { f.AddVerify(true) },
		func(f *extpb.ScanRequestFields) any { return f.Verify() }),
	viewCase("page bytes",
		func(f *extpb.ScanRequestFields, n uint64) { f.AddPageBytes(n) },
		func(f *extpb.ScanRequestFields) any { return extpb.PageLimit(f.PageBytes()) }),
	viewCase("page full",
		func(f *extpb.ScanResponseFields, _ uint64) { f.AddPageFull(true) },
		func(f *extpb.ScanResponseFields) any { return f.PageFull() }),
	viewCase("heads",
		func(f *extpb.ScanRequestFields, _ uint64) { f.AddHeads(true) },
		func(f *extpb.ScanRequestFields) any { return f.Heads() }),
	viewCase("skip",
		func(f *extpb.ScanRequestFields, n uint64) { f.AddSkip(n) },
		func(f *extpb.ScanRequestFields) any { return f.Skip() }),
	viewCase("need commit ts",
		func(f *extpb.ScanRequestFields, _ uint64) { f.AddNeedCommitTs(true) },
		func(f *extpb.ScanRequestFields) any { return f.NeedCommitTs() }),
	viewCase("commit ts of a locked key",
		func(f *extpb.PessimisticLockKeyResultFields, n uint64) { f.AddCommitTs(n) },
		func(f *extpb.PessimisticLockKeyResultFields) any { return f.CommitTs() }),
	viewCase("skipped",
		func(f *extpb.ScanResponseFields, n uint64) { f.AddSkipped(n) },
		func(f *extpb.ScanResponseFields) any { return f.Skipped() }),
	viewCase("deleted at",
		func(f *extpb.ScanResponseFields, n uint64) { f.AddDeletedAt(n) },
		func(f *extpb.ScanResponseFields) any { return all(f.DeletedAt(), f.HasDeletedAt()) }),
	viewCase("ttls wanted",
		func(f *extpb.RawScanRequestFields, _ uint64) { f.AddTTLsWanted(true) },
		func(f *extpb.RawScanRequestFields) any { return f.TTLsWanted() }),
	{"ttls",
		func(b []byte, n uint64) []byte {
			m := &kvrpcpb.RawScanResponse{XXX_unrecognized: b}
			extpb.SetTTLs(m, list(n), 2*n)
			return m.XXX_unrecognized
		},
		func(b []byte) any {
			return all(extpb.TTLs(&kvrpcpb.RawScanResponse{Kvs: make([]*kvrpcpb.KvPair, 2), XXX_unrecognized: b}))
		}},
	viewCase("expiries",
		func(f *extpb.RawBatchPutRequestFields, n uint64) { f.AddExpiries(list(n)) },
		func(f *extpb.RawBatchPutRequestFields) any {
			return all(f.Expiries().Exactly(1), f.Expiries().Exactly(2), f.Expiries().Exactly(3))
		}),
	viewCase("weakness",
		func(f *extpb.StoreStatsFields, n uint64) { f.AddWeakness(n) },
		func(f *extpb.StoreStatsFields) any { return f.Weakness() }),
	viewCase("reach",
		func(f *extpb.StoreStatsFields, n uint64) {
			f.AddReach(extpb.Reach{OneWay: list(n), Unheard: list(2 * n), WithoutScheduler: list(3 * n)})
		},
		func(f *extpb.StoreStatsFields) any { return f.Reach() }),
	viewCase("heartbeat wanted",
		func(f *extpb.RegionHeartbeatResponseFields, _ uint64) { f.AddHeartbeatWanted(true) },
		func(f *extpb.RegionHeartbeatResponseFields) any { return f.HeartbeatWanted() }),
	viewCase("deadline",
		func(f *extpb.MutationFields, n uint64) { f.AddDeadline(n) },
		func(f *extpb.MutationFields) any { return f.Deadline() }),
	viewCase("time to live",
		func(f *extpb.MutationFields, n uint64) { f.AddTimeToLive(n) },
		func(f *extpb.MutationFields) any { return f.TimeToLive() }),
	viewCase("delegated start",
		func(f *extpb.ResolveLockRequestFields, n uint64) { f.AddDelegatedStart(n) },
		func(f *extpb.ResolveLockRequestFields) any { return f.DelegatedStart() }),
	viewCase("cluster time",
		func(f *extpb.ClusterFields, n uint64) { f.AddClusterTime(n) },
		func(f *extpb.ClusterFields) any { return f.ClusterTime() }),
	viewCase("role only",
		func(f *extpb.GetClusterConfigRequestFields, n uint64) { f.AddRoleOnly(n != 0) },
		func(f *extpb.GetClusterConfigRequestFields) any { return f.RoleOnly() }),
	viewCase("cause of a rejection",
		func(f *extpb.RejectionFields, n uint64) { f.AddCause(n) },
		func(f *extpb.RejectionFields) any { return f.Cause() }),
}

// viewCase returns a case that uses the accessors of a view.
func viewCase[F ~[]byte](name string, write func(*F, uint64), read func(*F) any) goldenCase {
	return goldenCase{
		name: name,
		write: func(b []byte, n uint64) []byte {
			f := F(b)
			write(&f, n)
			return f
		},
		read: func(b []byte) any { return read(new(F(b))) },
	}
}
