//go:build linux

package standby

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// A report is a line that a bank's program prints. These are its kinds:
//
//   - "acknowledged", "unknown" and "failed" are the outcomes of a transfer, whose line of the ledger is Key.
//   - "put", "reset" and "resolved" are the events of a watch of the ledger.
//   - "locked" and "lost" are about a lock. The program then takes a lock with another name.
type report struct {
	Kind     string           `json:"kind"`
	At       int64            `json:"at"` // in Unix milliseconds
	Key      string           `json:"key,omitzero"`
	End      string           `json:"end,omitzero"` // of the range of a reset, which begins at Key
	Value    string           `json:"value,omitzero"`
	Commit   client.Timestamp `json:"commit,omitzero,string"`
	Position client.Position  `json:"position,omitzero"`
	Error    string           `json:"error,omitzero"`
}

// A program is the process of the bank in one language, and what it has reported so far.
type program struct {
	*process.Role
	t       *testing.T
	log     *os.File
	partial []byte // the unfinished last line of the log

	reports  map[string][]report // by kind, without puts
	watched  map[string]report   // the puts that no reset has removed, by key
	resolved client.Timestamp    // of the last mark, or 0 if a reset has followed it
}

// startPrograms starts the three banks. Those in Go and Python use the source's client folder, and the
// one in TypeScript has a token.
func (p *pair) startPrograms() []*program {
	s, script := p.source, filepath.Join(p.dir, "bank.mjs")
	out, err := exec.CommandContext(p.t.Context(), "../../console/node_modules/.bin/esbuild", "banks/bank.ts",
		"--bundle", "--platform=node", "--format=esm", "--outfile="+script).CombinedOutput()
	require.NoError(p.t, err, "%s", out)

	var gateways []string
	for _, g := range p.gateways() {
		gateways = append(gateways, "https://"+g.Address)
	}
	folder := "FLOTILLA_CLIENT_DIR=" + s.Path(bankApp)

	return []*program{
		s.startProgram(process.Command{Name: "go", Path: os.Args[0], Env: []string{folder, goBankVariable + "=1"}}),
		s.startProgram(process.Command{Name: "python", Path: "python3", Args: []string{"-B", "banks/bank.py"},
			Env: []string{folder, "PYTHONPATH=../../clients/python"}}),
		s.startProgram(process.Command{Name: "typescript", Path: "node", Args: []string{script}, Env: []string{
			"FLOTILLA_GATEWAYS=" + strings.Join(gateways, ","), "FLOTILLA_CA=" + s.Path(bankApp, "ca.pem"),
			"FLOTILLA_TOKEN=" + s.addToken(bankApp),
		}}),
	}
}

func (s *site) startProgram(c process.Command) *program {
	c.Dir = s.dir
	b := &program{Role: s.start(c), t: s.t, reports: make(map[string][]report), watched: make(map[string]report)}

	var err error
	b.log, err = os.Open(filepath.Join(c.Dir, c.Name+".log"))
	require.NoError(s.t, err)
	s.t.Cleanup(func() { assert.NoError(s.t, b.log.Close()) })
	return b
}

// read takes in the program's new reports.
func (b *program) read() {
	b.t.Helper()
	require.False(b.t, hasEnded(b.Role), "the bank in %s has ended:\n%s", b.Name, b.Tail(20))
	text, err := io.ReadAll(b.log)
	require.NoError(b.t, err)

	lines := bytes.Split(append(b.partial, text...), []byte("\n"))
	b.partial = lines[len(lines)-1]
	for _, line := range lines[:len(lines)-1] {
		if bytes.HasPrefix(line, []byte(`{"kind"`)) { // the log also has standard error
			b.add(decode[report](b.t, string(line)))
		}
	}
}

func (b *program) add(r report) {
	switch r.Kind {
	case "put":
		b.watched[r.Key] = r
		return
	case "reset":
		maps.DeleteFunc(b.watched, func(key string, _ report) bool { return r.Key <= key && (r.End == "" || key < r.End) })
		b.resolved = 0
	case "resolved":
		b.resolved = r.Position.Time
	}
	b.reports[r.Kind] = append(b.reports[r.Kind], r)
}

// since returns the reports of a kind from a moment on.
func (b *program) since(moment time.Time, kind string) (found []report) {
	b.t.Helper()
	b.read()
	for _, r := range b.reports[kind] {
		if r.At >= moment.UnixMilli() {
			found = append(found, r)
		}
	}
	return found
}

// await waits for some reports of a kind from a moment on.
func (b *program) await(moment time.Time, count int, kind string) {
	b.t.Helper()
	wait.NoError(b.t, fmt.Sprintf("the bank in %s reports %q", b.Name, kind), func() error {
		if len(b.since(moment, kind)) < count {
			failures := b.since(moment, "failed")
			return fmt.Errorf("its last failures are %+v", failures[max(0, len(failures)-2):])
		}
		return nil
	})
}

// awaitTransfer waits for the success of a transfer that began after the call.
func (b *program) awaitTransfer() {
	b.t.Helper()
	b.await(time.Now(), 2, "acknowledged")
}

// longestPause returns the longest time between two acknowledged transfers that ended after a moment.
func (b *program) longestPause(moment time.Time) (longest time.Duration) {
	all := b.since(time.Time{}, "acknowledged")
	for i := 1; i < len(all); i++ {
		if all[i].At >= moment.UnixMilli() {
			longest = max(longest, time.Duration(all[i].At-all[i-1].At)*time.Millisecond)
		}
	}
	return longest
}

// requireWatchEquals compares the watch's next mark with a site's snapshot of that time.
func (b *program) requireWatchEquals(s *site) {
	b.t.Helper()
	now := s.now()
	wait.Until(b.t, "the watch in "+b.Name+" reaches the present", func() bool {
		b.read()
		return b.resolved >= now
	})

	// A change may precede an earlier mark. No line of the ledger is overwritten, so it hides nothing.
	got := make(map[string]row)
	for key, put := range b.watched {
		if put.Commit <= b.resolved {
			got[key] = row{value: put.Value}
		}
	}

	want := s.rows(bankApp, b.resolved)
	maps.DeleteFunc(want, func(key string, _ row) bool { return !strings.HasPrefix(key, "ledger/") })
	require.Empty(b.t, differences(contents{bankApp: want}, contents{bankApp: got}), "the watch in %s differs from %s", b.Name, s.name)
}

// missingFrom returns the acknowledged transfers that the ledger lacks, among those between two moments.
// No transfer that has failed may be in the ledger.
func (b *program) missingFrom(rows map[string]row, from, to time.Time) (missing []string) {
	b.t.Helper()
	for _, r := range b.since(time.Time{}, "failed") {
		require.Zero(b.t, rows[r.Key], "the transfer %s has failed with: %s", r.Key, r.Error)
	}

	for _, r := range b.since(from, "acknowledged") {
		if _, present := rows[r.Key]; !present && r.At < to.UnixMilli() {
			missing = append(missing, r.Key)
		}
	}
	return missing
}
