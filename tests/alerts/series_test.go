package alerts

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// samples has one value a minute for each series, in the notation of promtool.
type samples map[string]string

const (
	scheduler1 = `{job="flotilla",instance="scheduler-1"}`
	scheduler2 = `{job="flotilla",instance="scheduler-2"}`
	store1     = `{job="flotilla",instance="store-1"}`
	gateway1   = `{job="flotilla",instance="gateway-1"}`

	healthy     = "flotilla_scheduler_healthy" + scheduler1
	hasFindings = `flotilla_scheduler_findings{job="flotilla",instance="scheduler-1",code="replica-quarantined"}`
	lastBackup  = "flotilla_scheduler_last_backup_seconds"
	isStandby   = `flotilla_scheduler_role{job="flotilla",instance="scheduler-1",role="standby"}`
	quarantines = "flotilla_raftstore_quarantined_total" + store1
	debt        = "flotilla_raftstore_engine_debt" + store1
	differing   = "flotilla_raftstore_inconsistent_regions" + store1
	expiry      = "flotilla_certificate_expiry_seconds"

	etcdServing = `flotilla_gateway_etcd_serving{job="flotilla",instance="gateway-1",keyspace="kube"}`

	always0, always1 = "0x2000", "1x2000"
	lastDay          = "86400-60x2000"
)

// histories are what no story can cause in minutes. In each, at most one alert fires.
// The leader is healthy unless the samples say otherwise.
var histories = []struct {
	name, at, fires string
	samples         samples
}{
	{"all is well", "27h", "", samples{
		hasFindings: always0, lastBackup + scheduler1: always1, quarantines: always1, debt: "0.5x2000", differing: always0, expiry + store1: "9000000-60x2000",
	}},
	{"nothing is scraped", "5m", "NoLeader", samples{healthy: "_"}},
	{"no leader is one alert", "5m", "NoLeader", samples{healthy: "_", "up" + scheduler1: always1}},

	{"a new leader knows of no quarantine", "55m", "ReplicaQuarantined", samples{hasFindings: "0 1 1 0x100", quarantines: "0 1x100"}},
	{"a quarantine is one alert", "30m", "ReplicaQuarantined", samples{hasFindings: "0 1x100", quarantines: "0 1x100"}},
	{"a quarantine is long ago", "70m", "", samples{quarantines: "0 1x100"}},
	{"a page does not fit a gateway", "15m", "ResponseTooLarge", samples{`flotilla_scheduler_findings{job="flotilla",code="response-too-large"}`: always1}},
	{"an application leaks connections", "15m", "ApplicationLimited", samples{`flotilla_scheduler_findings{job="flotilla",code="application-limited"}`: always1}},
	{"a gateway has not opened a port of etcd's API", "15m", "EtcdPortUnopened", samples{`flotilla_scheduler_findings{job="flotilla",code="etcd-port-unopened"}`: always1}},
	{"no gateway serves an etcd keyspace", "15m", "EtcdKeyspaceUnserved", samples{`flotilla_scheduler_findings{job="flotilla",code="etcd-keyspace-unserved"}`: always1}},
	{"a host is lost", "15m", "HostDown", samples{`flotilla_scheduler_findings{job="flotilla",code="host-down"}`: always1}},
	{"three hosts keep one replica", "15m", "SingleReplica", samples{`flotilla_scheduler_findings{job="flotilla",code="single-replica"}`: always1}},
	{"an application is locked out", "5m", "ApplicationLockedOut", samples{`flotilla_scheduler_findings{job="flotilla",code="application-locked-out"}`: always1}},
	{"an application lacks a permission", "15m", "ApplicationRejected", samples{`flotilla_scheduler_findings{job="flotilla",code="application-rejected"}`: always1}},
	{"a token in use expires", "15m", "TokenExpiring", samples{`flotilla_scheduler_findings{job="flotilla",code="token-expiring"}`: always1}},
	{"a keyspace grows", "15m", "KeyspaceNearlyFull", samples{`flotilla_scheduler_findings{job="flotilla",code="keyspace-nearly-full"}`: always1}},
	{"a process is unsecured", "5m", "ProcessUnsecured", samples{`flotilla_scheduler_findings{job="flotilla",code="process-unsecured"}`: always1}},
	{"the keyspaces are unknown", "5m", "KeyspacesUnknown", samples{`flotilla_scheduler_findings{job="flotilla",code="keyspaces-unknown"}`: always1}},
	{"a keyspace is full", "5m", "KeyspaceFull", samples{`flotilla_scheduler_findings{job="flotilla",code="keyspace-full"}`: always1}},
	{"a check has failed", "15m", "BackupCheckFailed", samples{`flotilla_scheduler_findings{job="flotilla",code="backup-check-failed"}`: always1}},
	{"a check is overdue", "15m", "BackupCheckOverdue", samples{`flotilla_scheduler_findings{job="flotilla",code="backup-check-overdue"}`: always1}},
	{"a disk is filling", "15m", "DiskFilling", samples{`flotilla_scheduler_findings{job="flotilla",code="disk-filling"}`: always1}},
	{"a chain of backups has stalled", "15m", "BackupStalled", samples{`flotilla_scheduler_findings{job="flotilla",code="backup-stalled"}`: always1}},
	{"a promotion was interrupted", "5m", "PromotionUnfinished", samples{`flotilla_scheduler_findings{job="flotilla",code="promotion-unfinished"}`: always1}},
	{"a follower has stopped", "15m", "StandbyFollowerStopped", samples{`flotilla_scheduler_findings{job="flotilla",code="standby-follower-stopped"}`: always1}},
	{"a follower has met a gap", "15m", "StandbyFollowerBlocked", samples{`flotilla_scheduler_findings{job="flotilla",code="standby-follower-blocked"}`: always1}},
	{"a standby lags", "15m", "StandbyLagging", samples{`flotilla_scheduler_findings{job="flotilla",code="standby-lagging"}`: always1}},
	{"an old site has demoted itself", "5m", "ClusterDemotedItself", samples{`flotilla_scheduler_findings{job="flotilla",code="cluster-demoted-itself"}`: always1}},
	{"a follower never begins", "15m", "StandbyNotBegun", samples{`flotilla_scheduler_findings{job="flotilla",code="standby-not-begun"}`: always1}},
	{"a source's clock is ahead", "15m", "StandbySourceAhead", samples{`flotilla_scheduler_findings{job="flotilla",code="standby-source-ahead"}`: always1}},
	{"a standby rehearses", "15m", "PromotionRehearsed", samples{`flotilla_scheduler_findings{job="flotilla",code="promotion-rehearsed"}`: always1}},
	{"an idle follower has stopped", "15m", "OtherSiteUnchecked", samples{`flotilla_scheduler_findings{job="flotilla",code="other-site-unchecked"}`: always1}},
	{"a clock was ahead", "15m", "TimestampsAhead", samples{`flotilla_scheduler_findings{job="flotilla",code="timestamps-ahead"}`: always1}},
	{"an engine is behind", "15m", "WritesSlowed", samples{debt: "0.6x20"}},

	{"the last gateway has stopped", "5m", "NoGatewayReady", samples{
		"flotilla_gateway_ready" + gateway1: "1 stale", "up" + gateway1: "1 0x10",
		"flotilla_scheduler_leader" + scheduler1: always1,
	}},
	{"the last gateway is retired", "5m", "", samples{
		"flotilla_gateway_ready" + gateway1: "1 stale", "up" + gateway1: "1 stale",
	}},
	{"callers ask for missing keys", "10m", "", samples{
		`flotilla_gateway_requests_total{job="flotilla",code="not_found"}`: "0+100x20",
	}},
	{"a gateway has too many connections", "10m", "GatewayRejectsConnections", samples{
		"flotilla_gateway_refused_connections_total" + gateway1: "0+5x20",
	}},
	{"a ready gateway does not serve a keyspace", "5m", "EtcdNotServed", samples{
		etcdServing: always0, "flotilla_gateway_ready" + gateway1: always1,
	}},
	{"a standby serves no keyspace", "5m", "", samples{
		etcdServing: always0, "flotilla_gateway_ready" + gateway1: always1, isStandby: always1,
	}},
	{"a promoted standby does not serve a keyspace", "10m", "EtcdNotServed", samples{
		etcdServing: always0, "flotilla_gateway_ready" + gateway1: always1, isStandby: "1x5 0x10",
	}},
	{"a gateway that is not ready is one alert", "5m", "NoGatewayReady", samples{
		etcdServing: always0, "flotilla_gateway_ready" + gateway1: always0, "up" + gateway1: always1,
		"flotilla_scheduler_leader" + scheduler1: always1,
	}},
	{"a keyspace rejects puts on two gateways", "5m", "EtcdNoSpace", samples{
		`flotilla_gateway_etcd_no_space{job="flotilla",instance="gateway-1",keyspace="kube"}`: always1,
		`flotilla_gateway_etcd_no_space{job="flotilla",instance="gateway-2",keyspace="kube"}`: always1,
	}},
	{"the certificate of a gateway expires", "20h", "CertificateExpiring", samples{
		hasFindings: always0, expiry + gateway1: lastDay,
	}},

	{"replicas differ, and the leader has not heard of it", "5m", "ReplicasDiffer", samples{hasFindings: always0, differing: always1}},

	{"a certificate expires, and no leader has findings", "20h", "CertificateExpiring", samples{
		expiry + store1: lastDay, "flotilla_server_requests_total" + store1: always1,
	}},
	{"a short-lived certificate is in its second half", "17h", "", samples{expiry + store1: lastDay}},
	{"a short-lived certificate is renewed", "20h", "", samples{expiry + store1: "86400-60x960 86400-60x960"}},
	{"short-lived certificates replace an old one", "1h", "", samples{expiry + store1: "9000000 " + lastDay}},
	{"the leader judges the certificates of stores and schedulers", "20h", "", samples{
		hasFindings:     always0,
		expiry + store1: lastDay, "flotilla_server_requests_total" + store1: always1,
		expiry + scheduler2: lastDay, "flotilla_scheduler_topology_watchers" + scheduler2: always0,
	}},

	{"a new cluster has no backup", "25h", "", samples{lastBackup + scheduler1: always0}},
	{"the first backup is late", "27h", "", samples{lastBackup + scheduler1: "0x1600 1x400"}},
	{"a standby has no backup", "27h", "", samples{lastBackup + scheduler1: always0, isStandby: always1}},
	{"no backup follows a promotion", "27h", "NoBackup", samples{lastBackup + scheduler1: always0, isStandby: "1x30 0x1900"}},
	{"no backup under two leaders", "27h", "NoBackup", samples{lastBackup + scheduler1: "0x600 stale", lastBackup + scheduler2: "_x603 0x1400"}},
}

// replayHistories evaluates the rules with their real waiting times.
func replayHistories(t *testing.T) {
	type object = map[string]any
	rules, err := filepath.Abs(rulesFile)
	require.NoError(t, err)
	for _, h := range histories {
		var series, want []object
		for name, values := range h.samples {
			series = append(series, object{"series": name, "values": values})
		}
		if h.samples[healthy] == "" {
			series = append(series, object{"series": healthy, "values": always1})
		}
		if h.fires != "" {
			want = []object{{"labels": fmt.Sprintf(`{alertname="Flotilla%s"}`, h.fires), "value": 1}}
		}
		text, err := json.Marshal(object{"rule_files": []string{rules}, "tests": []object{{ // JSON is YAML
			"interval": "1m", "input_series": series,
			"promql_expr_test": []object{{"expr": `count by (alertname) (ALERTS{alertstate="firing"})`, "eval_time": h.at, "exp_samples": want}},
		}}})
		require.NoError(t, err)
		file := filepath.Join(t.TempDir(), "history.yml")
		require.NoError(t, os.WriteFile(file, text, 0o644))
		if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", file).CombinedOutput(); err != nil {
			t.Errorf("%s: %v: %s", h.name, err, strings.TrimSpace(string(out)))
		} else if h.fires != "" {
			fired.Store("Flotilla"+h.fires, true)
		}
	}
}
