package judges

import (
	"flag"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"github.com/flotillakv/flotilla/tests/etcd/faults"
)

var searchLimit = flag.Duration("search", patience, "how long to search for a linearization of one history")

var workloads = []struct {
	name       string
	traffic    traffic.Traffic
	compaction time.Duration // with a long period, restarted gateways must serve more of the past
}{
	{"etcd-leases", traffic.EtcdPutDeleteLease, 200 * time.Millisecond},
	{"etcd-puts", traffic.EtcdPut, 3 * time.Second},
	{"kubernetes-updates", traffic.Kubernetes, 2 * time.Second},

	// This traffic accumulates keys. After a failed write, a client must list them all in pages of
	// ten before it writes again, which frequent compactions would prevent.
	{"kubernetes-deletes", traffic.KubernetesCreateDelete, 3 * time.Second},
}

// Each role gets a history of its own, and so do whole hosts. The pauses outlast an election, or a trim of the journal.
var schedules = []struct {
	name   string
	faults []faults.Fault
}{
	{"sequencer", faults.Takeovers(time.Second)},
	{"gateways", []faults.Fault{
		faults.Kill.For(time.Second, faults.OneGateway),
		faults.Pause.For(6*time.Second, faults.OneGateway),
		faults.CutFromAll.For(4*time.Second, faults.OneGateway),
		faults.Kill.For(0, faults.AllGateways),
	}},
	{"stores", []faults.Fault{
		faults.Kill.For(0, faults.Sequencer),
		faults.CutFromGateways.For(4*time.Second, faults.Sequencer),
		faults.Kill.For(0, faults.AllStores),
	}},
	{"schedulers", []faults.Fault{
		faults.Kill.For(2*time.Second, faults.LeadingScheduler),
		faults.Pause.For(6*time.Second, faults.LeadingScheduler),
		faults.Kill.For(0, faults.AllSchedulers),
	}},
	{"hosts", []faults.Fault{ // each is one process
		{Action: faults.Kill, Target: faults.Sequencer, Takeover: true, Length: time.Second},
		{Action: faults.Pause, Target: faults.Sequencer, Takeover: true, Length: time.Second},
		faults.Kill.For(0, faults.AllStores),
	}},
}

func TestRobustness(t *testing.T) {
	t.Parallel() // with TestLeases, which mostly waits

	// With etcd's 200 ms, few requests succeed on a busy machine. The faults still outlast this.
	traffic.RequestTimeout = time.Second

	for _, w := range workloads {
		for _, s := range schedules {
			t.Run(w.name+"/"+s.name, func(t *testing.T) {
				start, progress := faults.Start, progressFlag
				if s.name == "hosts" {
					start, progress = faults.StartHosts, strings.Replace(progressFlag, "etcd.", "gateway.etcd.", 1)
				}
				k := start(t, *seed).Keyspace(progress + "100ms")
				first := feedPosition(t, k.Rows)
				reports := recordTraffic(t, k, w.traffic, w.compaction, s.faults)
				persisted := append(readJournal(t, k.Rows, first), uncertainCompactions(reports)...)

				checkCoverage(t, reports)
				narrowSearch(t, reports, persisted)
				checkHistory(t, k.Cluster.Dir, w.traffic, reports, persisted)
			})
		}
	}
}

// checkCoverage fails if one of etcd's checks would pass for lack of anything to check.
func checkCoverage(t *testing.T, reports []report.ClientReport) {
	var requests, failedWrites, oldReads, compactions, events, previous, progress int
	for _, r := range reports {
		for _, op := range r.KeyValue {
			request, response := op.Input.(model.EtcdRequest), op.Output.(model.MaybeEtcdResponse)
			requests++

			switch {
			case response.Error != "" && !request.IsRead():
				failedWrites++
			case response.Compact != nil:
				compactions++
			case response.Range != nil && request.Range.Revision > 0 && request.Range.Revision < response.Revision:
				oldReads++
			}
		}

		for _, watch := range r.Watch {
			for _, response := range watch.Responses {
				if response.IsProgressNotify {
					progress++
				}
				for _, event := range response.Events {
					events++
					if event.PrevValue != nil {
						previous++
					}
				}
			}
		}
	}

	t.Logf("%d requests: %d failed writes, %d reads at old revisions, %d compactions",
		requests, failedWrites, oldReads, compactions)
	t.Logf("%d events, %d with previous values; %d progress notifications", events, previous, progress)
	assert.Positive(t, min(oldReads, compactions, previous, progress), "the traffic lacks something to check")
}

// checkHistory runs etcd's validation. After a failure it saves the history in dir.
func checkHistory(t *testing.T, dir string, load traffic.Traffic, reports []report.ClientReport,
	persisted []model.EtcdRequest,
) {
	logger := zaptest.NewLogger(t, zaptest.Level(zap.WarnLevel))
	config := validate.Config{ExpectRevisionUnique: load.ExpectUniqueRevision()}
	result := validate.ValidateAndReturnVisualize(logger, config, reports, persisted, *searchLimit)

	// result.Error would accept a check that has not run.
	for name, check := range map[string]validate.Result{
		"assumptions":            result.Assumptions,
		"linearizability":        result.Linearization.Result,
		"watches":                result.Watch,
		"reads at old revisions": result.Serializable,
	} {
		if check.Status == validate.Unknown {
			t.Errorf("the check of %s was skipped", name)
		} else if check.Status != validate.Success {
			t.Errorf("the check of %s: %v", name, check)
		}
	}
	if !t.Failed() {
		return
	}

	saved, err := report.NewTestReport(logger, filepath.Join(dir, "history"), nil, nil)
	require.NoError(t, err)
	saved.SetClientReports(reports)
	require.NoError(t, saved.SaveEtcdData())

	if l := result.Linearization; l.Status == validate.Failure {
		require.NoError(t, porcupine.VisualizePath(l.Model, l.Info, filepath.Join(dir, "history.html")))
	}
}
