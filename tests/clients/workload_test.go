//go:build linux

package clients

import (
	"bytes"
	"encoding/json"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// record is a line of a workload's journal: a call of the package, an event of the watch, or the
// kind "stopped".
type record struct {
	Kind string
	ID   string // the id of a transfer or a job

	// Outcome is "done", "unknown", "failed" after an error that promises no effect, "declined" after
	// an error of the application's function, or "lost" for a lock.
	Outcome   string
	Runs      int  // how often the package has run the transaction's function
	Recovered bool // an idempotent transfer has found its own receipt
	Sum       int  // the result of an increment

	Key, Value string
	CommitTS   client.Timestamp `json:"commit_ts,string"`
	Contents   bool             // the put belongs to a reset
	Position   client.Position
}

// workload is a process that uses an installed package, and what its journal has said so far.
type workload struct {
	*process.Process
	language string
	findings *findings

	journal *os.File
	partial []byte // the start of a line that the process is still writing

	counts    map[string]int // by the names in goals
	transfers []record
	submitted []string // the ids of acknowledged jobs
	events    []record
	mark      client.Timestamp // of the watcher's last position
	stopped   bool

	counter           int // the result of the last acknowledged increment
	unknownIncrements int // increments with an unknown outcome that may still take effect
}

func startWorkload(t *testing.T, in *installation, name string, env []string, f *findings) *workload {
	dir := t.TempDir()
	journal, err := os.Create(filepath.Join(dir, "journal"))
	require.NoError(t, err)
	t.Cleanup(func() { _ = journal.Close() }) // this process only reads the file

	p, err := process.Start(process.Command{
		Name: name, Dir: dir, Path: in.interpreter, Args: []string{in.workload, name, journal.Name()},
		Env: slices.Concat(isolated, env),
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Kill()) })
	return &workload{Process: p, language: in.language, findings: f, journal: journal, counts: map[string]int{}}
}

// read takes the new lines of the journal.
func (w *workload) read(t *testing.T) {
	select {
	case <-w.Ended():
		w.findings.add("crash", "%s has ended:\n%s", w.Name, w.Tail(30))
	default:
	}

	added, err := io.ReadAll(w.journal)
	require.NoError(t, err)
	text := append(w.partial, added...)
	complete := bytes.LastIndexByte(text, '\n') + 1
	w.partial = text[complete:]

	for line := range bytes.Lines(text[:complete]) {
		var r record
		require.NoError(t, json.Unmarshal(line, &r), "%s: %s", w.Name, line)
		w.take(r)
	}
}

func (w *workload) take(r record) {
	switch r.Kind {
	case "stopped":
		w.stopped = true
	case "put", "delete", "reset":
		w.events = append(w.events, r)
	case "resolved":
		w.events, w.mark = append(w.events, r), r.Position.Time
	default:
		w.takeOperation(r)
	}
}

func (w *workload) takeOperation(r record) {
	w.counts[r.Kind+" "+r.Outcome]++
	if r.Runs > 1 {
		w.counts[r.Kind+" rerun"]++
	}
	if r.Recovered {
		w.counts[r.Kind+" recovered"]++
	}

	switch {
	case r.Kind == "idempotent" || r.Kind == "plain" || r.Kind == "hasty":
		w.transfers = append(w.transfers, r)
	case r.Kind == "submit" && r.Outcome == "done":
		w.submitted = append(w.submitted, r.ID)
	case r.Kind == "increment" && r.Outcome == "unknown":
		w.unknownIncrements++
	case r.Kind == "increment" && r.Outcome == "done":
		w.counter++
		w.checkCounter(r.Sum)
	}
}

// checkCounter compares a value of the workload's counter with the increments. Nobody else writes
// that key, so only an increment with an unknown outcome can explain a difference.
func (w *workload) checkCounter(value int) {
	surplus := value - w.counter
	if surplus < 0 || surplus > w.unknownIncrements {
		w.findings.add("wrong counter", "%s has %d instead of %d, with %d unknown outcomes",
			w.Name, value, w.counter, w.unknownIncrements)
	}

	w.counts["increment applied"] += surplus
	w.unknownIncrements -= surplus
	w.counter = value
}

// findReceipts looks for the receipts of the transfers that were not acknowledged. Only a transfer
// with an unknown outcome may have taken effect.
func (w *workload) findReceipts(h *history) {
	applied := map[string]int{}
	for _, r := range w.transfers {
		if r.Outcome == "done" || !h.has("receipt/"+r.ID) {
			continue
		}

		applied[r.Kind+" applied"]++
		if r.Outcome != "unknown" {
			w.findings.add("effect despite an error", "%s: %+v has a receipt", w.Name, r)
		}
	}
	maps.Copy(w.counts, applied)
}

// connections returns a workload's environment for the client folder, and for URLs with a token.
func connections(p *process.Production, app *process.App) (folder, token []string) {
	var urls []string
	for _, g := range p.Gateways {
		urls = append(urls, "https://"+g.Address)
	}
	return []string{"FLOTILLA_CLIENT_DIR=" + app.Dir},
		[]string{"FLOTILLA_GATEWAYS=" + strings.Join(urls, ","), "FLOTILLA_CA=" + app.Certificate.CAPath, "FLOTILLA_TOKEN=" + app.Token}
}
