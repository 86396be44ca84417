package data

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
)

// workplace runs commands in an empty directory, on a cluster that tests may share.
type workplace struct {
	*testing.T
	cluster *testcluster.Cluster
}

// newWorkplace makes a round four rows long. Its tests cannot be parallel.
func newWorkplace(t *testing.T, cluster *testcluster.Cluster) workplace {
	t.Chdir(t.TempDir())
	t.Setenv("XDG_STATE_HOME", "state")
	usual := roundRows
	t.Cleanup(func() { roundRows = usual })
	roundRows = 4
	return workplace{t, cluster}
}

// run runs a subcommand of kv, and returns all that it prints.
func (w workplace) run(code int, line string) string {
	w.Helper()
	got, stdout, stderr := execute(w.cluster, append([]string{"kv"}, strings.Fields(line)...)...)
	require.Equal(w, code, got, "%s: %s", line, stderr)
	return stdout + stderr
}

func (w workplace) write(name, text string) {
	require.NoError(w, os.WriteFile(name, []byte(text), 0o600))
}

func (w workplace) read(name string) string {
	text, err := os.ReadFile(name)
	require.NoError(w, err)
	return string(text)
}

func (w workplace) clear() { w.run(0, "rm --all --yes") }

func (w workplace) keys() map[string]string {
	keys := make(map[string]string)
	for line := range strings.Lines(w.run(0, "scan --limit 0")) {
		key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		keys[key] = value
	}
	return keys
}

// journal returns the name of the only journal, or "".
func (w workplace) journal() string {
	names, _ := filepath.Glob("state/flotilla/import-????????????????")
	require.LessOrEqual(w, len(names), 1)
	return append(names, "")[0]
}

// numbered returns a file in which row i has the value i. Keys repeat, and the rows in bad have no value.
func numbered(rows int, bad ...int) string {
	text := "key,value\n"
	for i := range rows {
		if text += fmt.Sprintf("k%d", i*i%23); !slices.Contains(bad, i) {
			text += fmt.Sprintf(",%d", i)
		}
		text += "\n"
	}
	return text
}

// keysOf returns what the first lines of a table leave in the cluster.
func keysOf(text string, lines int) map[string]string {
	keys := make(map[string]string)
	for i, line := range strings.Fields(text) {
		if key, value, good := strings.Cut(line, ","); good && i > 0 && i < lines {
			keys[key] = value
		}
	}
	return keys
}

const allLines = 1 << 30

func TestImportAndExportOfRawKeys(t *testing.T) {
	cluster := testcluster.Start(t, testcluster.Stores(1), testcluster.Raw())
	for name, test := range map[string]func(workplace){
		"any bytes come back":      func(w workplace) { testRoundTrip(w, true) },
		"the last row wins":        testLastRowWins,
		"a bad row stops":          testStopAtBadRow,
		"every checkpoint":         testContinueFromEveryCheckpoint,
		"changes are rejected":     testChangesAreRejected,
		"bad rows are kept":        testBadRowsAreKept,
		"a dry run writes nothing": testDryRun,
		"a failed export":          testFailedExport,
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorkplace(t, cluster)
			w.clear()
			test(w)
		})
	}
}

func testRoundTrip(w workplace, raw bool) {
	random := rand.NewChaCha8([32]byte{})
	rows := []client.PairTTL{{Pair: client.Pair{Key: []byte("empty")}}, {Pair: client.Pair{Key: []byte("large"), Value: make([]byte, bulk.BatchBytes+1)}}}
	for i, text := range []string{"\ufeff", "a\r\nb", " a ", "hex:61", "=1+1", "\x00", "\xff", "\u202e\x1b[2J", `"`, "key"} {
		noise := make([]byte, 20)
		_, _ = random.Read(noise)
		rows = append(rows, client.PairTTL{Pair: client.Pair{Key: []byte(text), Value: noise}}, client.PairTTL{Pair: client.Pair{Key: noise, Value: []byte(text)}})
		if raw {
			rows[len(rows)-1].Expires = time.Now().Unix() + 1000 + int64(i)
		}
	}
	slices.SortFunc(rows, func(a, b client.PairTTL) int { return bytes.Compare(a.Key, b.Key) })
	c, txn := bulk.Cluster{KV: w.cluster.Client(), Transactional: !raw}, map[bool]string{false: " --txn"}[raw]
	var want []bulk.Row
	for _, p := range rows {
		want = append(want, bulk.Row{Key: p.Key, Value: p.Value, Expires: p.Expires})
	}
	if !raw {
		want[len(want)-1].Deadline = 253_402_300_799_999 // the latest, in the last row
	}
	require.NoError(w, c.Write(w.Context(), want))
	require.Contains(w, w.run(0, "export a.jsonl"), "exported 22 keys")
	w.run(0, "export a.csv")
	_, piped, _ := execute(w.cluster, "kv", "export")
	w.write("piped.csv", piped)
	w.write("piped.jsonl", w.run(0, "export - -o json"))
	for _, name := range []string{"a.csv", "a.jsonl", "piped.csv", "piped.jsonl"} {
		w.run(0, "rm --all --yes"+txn)
		require.Equal(w, name[len(name)-1] == 'l', w.read(name)[0] == '{')
		require.Contains(w, w.run(0, "import "+name), "imported 22 rows")
		now, err := c.Now(w.Context())
		require.NoError(w, err)
		i := 0
		for row, err := range c.Rows(w.Context(), now, nil, nil) {
			require.NoError(w, err)
			require.True(w, bytes.Equal(want[i].Key, row.Key) && bytes.Equal(want[i].Value, row.Value), "%s: row %d", name, i)
			require.Equal(w, want[i].Expiry(), row.Expiry())
			i++
		}
		require.Len(w, want, i)
	}
	require.Equal(w, `{"key":"empty","value":""}`+"\n", w.run(0, "export --format jsonl --from empty --to f"))
	require.Equal(w, `{"key":"empty","value":""}`+"\n", w.run(0, "export --format jsonl --prefix emp"))
	require.Empty(w, w.journal())
}

func testLastRowWins(w workplace) {
	w.write("a.csv", numbered(50))
	require.Equal(w, `{"rows":50}`+"\n", w.run(0, "import a.csv -o json"))
	require.Equal(w, keysOf(numbered(50), allLines), w.keys())

	w.write("a.csv", "key,value,expires\nk0,gone,2020-01-01T00:00:00Z\n")
	require.Contains(w, w.run(0, "import a.csv"), "1 row had expired already")
	require.NotContains(w, w.keys(), "k0")
	require.Contains(w, w.run(command.ExitPrecondition, "import a.csv --txn"), "this cluster holds raw keys")
}

func testStopAtBadRow(w workplace) {
	w.write("a.csv", numbered(12, 2, 9))
	require.Contains(w, w.run(command.ExitPrecondition, "import a.csv"), "a.csv: line 4, column 2 (value): the row ends")
	require.Empty(w, w.journal())
	w.write("a.csv", numbered(12, 9))
	require.Contains(w, w.run(command.ExitPrecondition, "import a.csv"), "has written the 9 rows before this line")
	require.Equal(w, keysOf(numbered(12), 10), w.keys())

	w.write("a.csv", strings.Replace(numbered(12), "k1,1", "k1,x", 1))
	require.Contains(w, w.run(command.ExitPrecondition, "import a.csv"), "the rows up to line 9 or the flags have changed")

	// A spreadsheet has saved the corrected file in its own way. The early rows are not written again.
	w.run(0, "put k0 later")
	w.write("a.csv", "\ufeff"+strings.NewReplacer(",", ";", "\n", "\r\n").Replace(numbered(12)))
	printed := w.run(0, "import a.csv")
	require.Contains(w, printed, "continuing after line 9")
	require.Contains(w, printed, "imported 12 rows")
	want := keysOf(numbered(12), allLines)
	want["k0"] = "later"
	require.Equal(w, want, w.keys())
	require.Empty(w, w.journal())

	// Neither an empty value nor a key that a later round has removed counts as missing.
	filler := strings.Repeat("empty,,\n", roundRows)
	w.stopBeforeTheEnd("key,value,expires\ngone,1,\n"+filler+"gone,2,2020-01-01T00:00:00Z\n"+filler, "")
	require.Contains(w, w.run(0, "import a.csv"), "continuing after line")
}

// stopBeforeTheEnd leaves the state of an import that is killed just before it removes its journal. It
// makes that from a run that stops at an open quote after the table.
func (w workplace) stopBeforeTheEnd(text, flags string) (records []string) {
	w.write("a.csv", text+`"`)
	require.Contains(w, w.run(command.ExitPrecondition, "import a.csv "+flags), "never closed")
	w.write("a.csv", text)
	sum := binary.BigEndian.AppendUint64(nil, xxhash.Sum64String(text))
	for line := range strings.Lines(w.read(w.journal())) {
		var c checkpoint
		require.NoError(w, json.Unmarshal([]byte(line), &c))
		c.FileSum = sum
		record, err := json.Marshal(c)
		require.NoError(w, err)
		records = append(records, string(record)+"\n")
	}
	w.write(w.journal(), strings.Join(records, ""))
	return records
}

func testContinueFromEveryCheckpoint(w workplace) {
	text := numbered(26, 0, 5, 6, 14, 25)
	w.write("a.csv", text)
	w.run(command.ExitDoneInPart, "import a.csv --skip-bad --bad-file undisturbed.csv")
	wantBad := w.read("undisturbed.csv")
	require.Len(w, strings.Split(wantBad, "\n"), 7)

	records, journal := w.stopBeforeTheEnd(text, "--skip-bad"), w.journal()
	require.Greater(w, len(records), 5)
	for i, record := range records {
		var c checkpoint
		require.NoError(w, json.Unmarshal([]byte(record), &c))
		w.clear()
		for key, value := range keysOf(text, c.Line+2) { // the kill came in the middle of the next round
			require.NoError(w, w.cluster.Client().Put(w.Context(), []byte(key), []byte(value)))
		}
		w.write(journal, strings.Join(records[:i+1], "")+`{"began":`)
		w.write("a.bad.csv", wantBad[:min(int(c.BadBytes)+150, len(wantBad))])

		require.Contains(w, w.run(command.ExitDoneInPart, "import a.csv --skip-bad -o json"), `{"rows":21,"skipped":5,"bad_file":"a.bad.csv"}`)
		require.Equal(w, keysOf(text, allLines), w.keys())
		require.Equal(w, wantBad, w.read("a.bad.csv"))
	}
}

func testChangesAreRejected(w workplace) {
	text := numbered(11, 1)
	w.stopBeforeTheEnd(text, "--skip-bad")
	rejected := func(flags, why string) {
		w.Helper()
		require.Contains(w, w.run(command.ExitPrecondition, "import a.csv "+flags), why)
	}
	rejected("", "it has skipped bad rows")
	rejected("--skip-bad --key x{key}", "or the flags have changed")
	rejected("--skip-bad --bad-file other.csv", "it needs its file of bad rows")
	bad := w.read("a.bad.csv")
	w.write("a.bad.csv", bad[1:])
	rejected("--skip-bad", "it needs its file of bad rows")
	w.write("a.csv", strings.Replace(text, ",10", ",99", 1)) // after the last checkpoint
	rejected("--skip-bad", "a.csv has changed since")
	w.write("a.csv", text)
	for key := range keysOf(text, 8) { // those before the last checkpoint
		w.run(0, "rm "+key)
		rejected("--skip-bad", "a key that it wrote is gone")
		w.run(0, "put "+key+" back")
	}

	w.run(command.ExitDoneInPart, "import a.csv --skip-bad --restart")
	require.Equal(w, keysOf(text, allLines), w.keys())
	require.Equal(w, bad, w.read("a.bad.csv"))
}

func testBadRowsAreKept(w workplace) {
	w.write("a.jsonl", "oops\n"+`{"key":"a","value":1}`+"\n"+`{"key":"b"}`)
	require.Contains(w, w.run(command.ExitUsage, "import a.jsonl --skip-bad --bad-file ./a.jsonl"), "the input itself")
	require.Contains(w, w.run(command.ExitDoneInPart, "import a.jsonl --skip-bad"), `skipped line 3, field "value"`)
	require.Contains(w, w.run(command.ExitPrecondition, "import a.jsonl --skip-bad"), "a.bad.jsonl exists already")
	require.Equal(w, "oops\n"+`{"key":"b"}`+"\n", w.read("a.bad.jsonl"))
	require.Contains(w, w.run(command.ExitFailed, "import a.jsonl --skip-bad --bad-file no/such"), "cannot keep the bad rows")
	w.run(command.ExitDoneInPart, "import a.jsonl --skip-bad --bad-file "+os.DevNull)
}

func testDryRun(w workplace) {
	w.write("a.csv", "Title\nkey;value\na;1\nb\n")
	printed := w.run(command.ExitPrecondition, "import a.csv --dry-run -o json")
	require.Contains(w, printed, `{"format":"csv","encoding":"utf-8","separator":";","header_line":2,"title_rows":1,"columns":["key","value"],`+
		`"rows":1,"skipped":1,"first_rows":[{"key":"a","value":"1"}]}`)
	require.Contains(w, printed, "flotilla: line 4, column 2")
	require.Contains(w, w.run(command.ExitDoneInPart, "import a.csv --dry-run --skip-bad"), "would import 1 row")
	require.NoFileExists(w, "a.bad.csv")
	require.Empty(w, w.keys())

	w.write("a.csv", "secret,1\n")
	require.Contains(w, w.run(command.ExitPrecondition, "import a.csv --dry-run"), "secret")
	require.NotContains(w, w.run(command.ExitPrecondition, "import a.csv"), "secret")
}

func testFailedExport(w workplace) {
	w.run(0, "put a "+strings.Repeat("x", 1000))
	w.write("a.csv", "earlier")
	var out bytes.Buffer
	args := strings.Fields("kv export a.csv --rate-limit 1B --timeout 300ms --scheduler " + w.cluster.Endpoint())
	require.NotZero(w, command.Run(root, args, &out, &out))
	require.Equal(w, "earlier", w.read("a.csv"))
	names, _ := filepath.Glob("*")
	require.Equal(w, []string{"a.csv"}, names)
	require.Contains(w, w.run(command.ExitUsage, "export a.xlsx"), "end the name with .csv")
	require.Contains(w, w.run(command.ExitUsage, "export no/such.csv"), "cannot create a file in no")
}

// gate is a pipe whose reader is slow: the first write calls a function.
type gate struct {
	bytes.Buffer
	once  sync.Once
	first func()
}

func (g *gate) Write(p []byte) (int, error) {
	g.once.Do(g.first)
	return g.Buffer.Write(p)
}

func TestImportAndExportOfTransactionalKeys(t *testing.T) {
	w := newWorkplace(t, testcluster.Start(t, testcluster.Stores(1)))
	w.write("a.csv", numbered(30))
	w.run(0, "import a.csv --txn")
	require.Equal(t, keysOf(numbered(30), allLines), w.keys())
	require.Contains(t, w.run(0, "count --txn"), "12")

	w.write("a.csv", "key,value,ttl_seconds\nk0,new,60\n")
	w.run(0, "import a.csv")
	require.Regexp(t, `^key,value,expires\nk0,new,.*\.\d{3}Z\n$`, w.run(0, "export --prefix k0"))
	at := strings.TrimSpace(w.run(0, "put k0 old --print-commit"))
	w.run(0, "import a.csv --no-expiry")
	require.Equal(t, "key,value\nk0,new\n", w.run(0, "export --prefix k0"))
	require.Equal(t, "key,value\nk0,old\n", w.run(0, "export --prefix k0 --at "+at))

	w.write("a.csv", "key,value,expires\nk0,overdue,2020-01-01T00:00:00Z\nk00,plain,\n")
	began := time.Now()
	require.Contains(t, w.run(0, "import a.csv --ttl 1h"), "1 row had expired already")
	var only struct{ Expires time.Time }
	require.NoError(t, json.Unmarshal([]byte(w.run(0, "export --prefix k0 --format jsonl")), &only))
	require.WithinRange(t, only.Expires.Add(-time.Hour), began, time.Now().Add(time.Millisecond))

	w.run(0, "rm --all --yes --txn")
	testRoundTrip(w, false)

	// While the export waits for its reader, a key in a later region changes, and garbage is collected.
	w.run(0, "put z old")
	w.cluster.SplitTxn([]byte("z"))
	holds := func() string {
		var out bytes.Buffer
		response, err := http.Get("http://" + w.cluster.Endpoint() + "/pd/api/v1/gc/safepoint")
		require.NoError(t, err)
		defer response.Body.Close()
		_, err = out.ReadFrom(response.Body)
		require.NoError(t, err)
		return out.String()
	}
	out := &gate{first: func() {
		w.run(0, "put z new")
		require.Contains(t, holds(), "export-")
	}}
	require.Zero(t, command.Run(root, []string{"kv", "export", "--scheduler", w.cluster.Endpoint()}, out, os.Stderr))
	require.Contains(t, out.String()[out.Len()-1000:], "\nz,old,\n")
	require.NotContains(t, holds(), "export-")

	w.cluster.Advance(4 * time.Hour)
	w.cluster.RunGC()
	require.Contains(t, w.run(command.ExitFailed, "export --at "+at), "a later --at")
}

// The batches of a round are in flight together, so no key may be in two of them.
func TestARoundWritesEachKeyOnce(t *testing.T) {
	r, want := new(round), make(map[string]string)
	for i := range 5 * bulk.BatchRows {
		key, value := fmt.Sprint(i*7%(3*bulk.BatchRows)), fmt.Sprint(i)
		if i%1000 == 0 {
			value += strings.Repeat(" ", bulk.BatchBytes)
		}
		r.add(bulk.Row{Key: []byte(key), Value: []byte(value)}, new(checkpoint))
		want[key] = value
	}
	r.sort()
	var mu sync.Mutex
	got := make(map[string]string)
	require.NoError(t, r.write(t.Context(), nil, func(_ context.Context, rows []bulk.Row) error {
		mu.Lock()
		defer mu.Unlock()
		size := 0
		for _, row := range rows {
			if _, twice := got[string(row.Key)]; twice {
				return errors.New("a key is written twice")
			}
			got[string(row.Key)], size = string(row.Value), size+row.Size()
		}
		if len(rows) > bulk.BatchRows || len(rows) > 1 && size > bulk.BatchBytes {
			return errors.New("a batch is too large")
		}
		return nil
	}))
	require.True(t, maps.Equal(want, got))
}
