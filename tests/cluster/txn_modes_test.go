//go:build unix

package cluster

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// txnMode is how the transactions of a history commit, and whether old versions go meanwhile.
type txnMode struct {
	protocol  client.Protocol
	collects  bool
	keyspaces bool // most keys are in historyKeyspaces
}

// txnModes take turns.
var txnModes = []txnMode{
	{client.OnePhase, true, false}, {client.AsyncCommit, true, false}, {client.TwoPhases, true, false},
	{client.OnePhase, false, false}, {client.AsyncCommit, false, false}, {client.TwoPhases, false, false},
	{client.OnePhase, true, true}, {client.AsyncCommit, true, true}, {client.TwoPhases, true, true},
}

// historyKeyspaces have shorter histories than the other keys. Transactions span all of them.
var historyKeyspaces = []shortKeyspace{{"short", "txn/0", "2s"}, {"medium", "txn/12", "4s"}}

func (m txnMode) String() string {
	if m.keyspaces {
		return fmt.Sprintf("%v-keyspaces", m.protocol)
	}
	if m.collects {
		return fmt.Sprintf("%v-collected", m.protocol)
	}
	return m.protocol.String()
}

// storePoll is how often a store asks for the safe point.
const storePoll = 200 * time.Millisecond

// env returns the settings of the cluster. Versions live shorter than locks, and than most faults last.
func (m txnMode) env() []string {
	if !m.collects {
		return nil
	}
	life := "2s"
	if m.keyspaces {
		life = "10s"
	}
	return []string{"FLOTILLA_GC_LIFE_TIME=" + life, "FLOTILLA_GC_RUN_INTERVAL=500ms", "FLOTILLA_GC_POLL_INTERVAL=" + storePoll.String()}
}

// requireUsed checks that the stores have served the protocols of the mode and no others.
// Their counters begin at their last start.
func (m txnMode) requireUsed(t *testing.T, clients *txnClients) {
	prewrites := map[string]int{}
	for _, protocol := range []string{"one_phase", "async", "two_phase", "fallback"} {
		prewrites[protocol] = clients.stage.sumOf(t, fmt.Sprintf("flotilla_txn_prewrites_total{protocol=%q}", protocol))
	}
	t.Logf("prewrites: %v; %d transactions were too old", prewrites, clients.tooOld.Load())
	for protocol, wanted := range map[string]bool{
		"one_phase": m.protocol == client.OnePhase,
		"async":     m.protocol != client.TwoPhases,
	} {
		if wanted != (prewrites[protocol] > 0) {
			t.Errorf("%d prewrites with the protocol %s in the mode %v", prewrites[protocol], protocol, m)
		}
	}
	if slow := prewrites["two_phase"] + prewrites["fallback"]; (m.protocol == client.TwoPhases) != (slow > prewrites["one_phase"]+prewrites["async"]) {
		t.Errorf("%d prewrites of two phases in the mode %v", slow, m)
	}
}

// requireAllModes checks that transactions of every mode have committed, and that followers have
// served reads, with and without asking the leader.
func requireAllModes(t *testing.T, clients *txnClients) {
	reads := map[string]int{}
	for _, outcome := range []string{"closed", "asked", "leader", "not_ready", "redirected"} {
		reads[outcome] = clients.stage.sumOf(t, fmt.Sprintf("flotilla_txn_replica_reads_total{outcome=%q}", outcome))
	}
	t.Logf("reads on replicas: %v; %d deadlocks", reads, clients.deadlocks.Load())

	r := clients.Check()
	if min(r.Pessimistic, r.SerializableScans, r.LockingReads, r.FollowerReads, r.StaleReads,
		r.WriteOnly, r.LatestReads, reads["closed"], reads["asked"]) == 0 {
		t.Errorf("a mode is missing from the history: %v", r)
	}
}

// awaitCollection returns when the stores have deleted all garbage of the history, so that the
// replicas no longer change.
func awaitCollection(t *testing.T, clients *txnClients, kv *client.Client) {
	ctx, s := within(t, time.Minute), clients.stage
	end, err := kv.Now(ctx)
	check(t, err)
	pd, err := scheduler.New(ctx, []string{s.Scheduler.Address}, scheduler.Options{TLS: s.TLS})
	check(t, err)
	defer pd.Close()
	deleted := 0
	for quiet := 0; quiet < 8; time.Sleep(storePoll) { //sleep: polls the counters
		point, err := pd.CollectPoint(ctx)
		check(t, err)
		before := deleted
		deleted = s.sumOf(t, "flotilla_gc_deleted_rows_total{")
		if quiet++; point < uint64(end) || deleted != before || s.sumOf(t, "flotilla_gc_waiting_regions{") > 0 {
			quiet = 0
		}
	}
	if t.Logf("%d rows collected", deleted); deleted == 0 || clients.tooOld.Load() == 0 {
		t.Error("the history needs collected rows, and a read that was too old")
	}
}

// sumOf adds up the stores' metrics whose names and labels begin with prefix.
func (s *stage) sumOf(t *testing.T, prefix string) (sum int) {
	for _, store := range s.Stores {
		request, err := http.NewRequestWithContext(within(t, 10*time.Second), http.MethodGet, "http://"+store.Status+"/metrics", nil)
		check(t, err)
		answer, err := store.Do(request)
		check(t, err)
		page, err := io.ReadAll(answer.Body)
		check(t, errors.Join(err, answer.Body.Close()))
		for line := range strings.SplitSeq(string(page), "\n") {
			if strings.HasPrefix(line, prefix) {
				n, err := strconv.ParseFloat(line[strings.LastIndex(line, " ")+1:], 64)
				check(t, err)
				sum += int(n)
			}
		}
	}
	return sum
}
