package admin

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

func TestSurvives(t *testing.T) {
	for want, survives := range map[string][]admin.Survival{
		"": nil,
		"the cluster survives the loss of 2 stores or 1 zone.\n":              {{Of: "store", Failures: 2}, {Of: "zone", Failures: 1}},
		"the cluster survives the loss of 1 store, but not of a scheduler.\n": {{Of: "store", Failures: 1}, {Of: "scheduler"}},
		"the cluster does not survive the loss of a store or a zone.\n":       {{Of: "store"}, {Of: "zone"}},
	} {
		var text strings.Builder
		printSurvives(&text, survives)
		require.Equal(t, want, text.String())
	}
}

func TestCheckFailsForAStoppedKeyspace(t *testing.T) {
	for _, stopped := range []bool{false, true} {
		list := admin.Findings{Healthy: !stopped, Findings: []admin.Finding{{Code: "etcd-keyspace-unserved"}}}
		s := &clusterStatus{Healthy: true, Findings: list.Findings, list: list}
		s.addFaultsOfFindings()
		require.Equal(t, stopped, s.check(false) != nil)
	}
}

func TestCheckFailsBesideACriticalFinding(t *testing.T) {
	gateways := admin.Finding{Code: "gateways-down", Severity: admin.SeverityCritical}
	full := admin.Finding{Code: "keyspace-full", Severity: admin.SeverityCritical}
	for name, c := range map[string]struct {
		list            admin.Findings
		withoutGateways bool // the narrower check succeeds
	}{
		"no gateway":             {admin.Findings{Findings: []admin.Finding{gateways}, OnlyGatewaysDown: true}, true},
		"another fault too":      {admin.Findings{Findings: []admin.Finding{gateways}}, false},
		"a full keyspace":        {admin.Findings{Findings: []admin.Finding{full}}, false},
		"no gateway, 0.6.0":      {admin.Findings{Findings: []admin.Finding{gateways}, Healthy: true}, true},
		"a full keyspace, 0.6.0": {admin.Findings{Findings: []admin.Finding{full}, Healthy: true}, false},
	} {
		s := &clusterStatus{Healthy: true, Findings: c.list.Findings, list: c.list}
		s.addFaultsOfFindings()
		require.Equal(t, c.list.Healthy, s.Healthy, name)
		require.Error(t, s.check(false), name)
		require.Equal(t, c.withoutGateways, s.check(true) == nil, name)
	}
}

func TestALostHostIsPrintedAsOneProblem(t *testing.T) {
	host := admin.Subject{Kind: admin.SubjectHost, ID: "h3"}
	var text strings.Builder
	printFindings(&text, &admin.Findings{Findings: []admin.Finding{
		{Code: "host-down", Severity: "warning", Subject: host, Text: "Host h3 is down.", Command: "flotilla host list", Manual: "docs/a.md"},
		{Code: "store-down", PartOf: host}, {Code: "store-down", PartOf: host}, {Code: "scheduler-down", PartOf: host},
	}})
	require.Equal(t, `
warning: host h3 is down.
  next: flotilla host list
  host-down for 0s, see docs/a.md
  this includes store-down, scheduler-down
`, text.String())
}

func TestFindings(t *testing.T) {
	now := time.Unix(1000, 0)
	var text strings.Builder
	printFindings(&text, &admin.Findings{Now: now, Omitted: 2, Findings: []admin.Finding{{
		Code: "store-down", Severity: "warning", Since: now.Add(-90200 * time.Millisecond),
		Text: "Store 3 has stopped.", Command: "flotilla store show 3", Manual: "docs/a.md",
	}}})
	require.Equal(t, `
warning: store 3 has stopped.
  next: flotilla store show 3
  store-down for 1m30s, see docs/a.md

(2 more with these codes)
`, text.String())
}
