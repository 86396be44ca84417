package isolation

import (
	"bytes"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// An example is a history of testdata, whose README describes the text.
type example struct {
	title        string
	exact, lists []string
	history      History
}

func readExamples(t *testing.T) (all []example) {
	for _, file := range []string{"testdata/lists.txt", "testdata/locks.txt", "testdata/timestamps.txt"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			line = strings.TrimSpace(line)
			if title, ok := strings.CutPrefix(line, "= "); ok {
				all = append(all, example{title: title})
				continue
			}
			m := &all[len(all)-1]
			switch head, rest, _ := strings.Cut(line, ": "); head {
			case "":
			case "exact":
				m.exact = set(strings.Fields(rest))
			case "lists":
				m.lists = set(strings.Fields(rest))
			default:
				m.history = append(m.history, parseTxn(t, 100+len(m.history), head, rest))
			}
		}
	}
	return all
}

func set(names []string) []string {
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(names))), func(s string) bool { return s == "none" })
}

func anomalies(found []Finding) (names []string) {
	for _, f := range found {
		names = append(names, string(f.Anomaly))
	}
	return set(names)
}

// scans reports whether word has that format.
func scans(word, format string, into ...any) bool {
	_, err := fmt.Sscanf(word, format, into...)
	return err == nil
}

func parseTxn(t *testing.T, client int, head, ops string) Txn {
	words := strings.Fields(head)
	txn := Txn{Client: client, Outcome: Outcome(words[0]), Ended: 100}
	for _, word := range words[1:] {
		switch {
		case word == "past":
			txn.Past = true
		case word == "pessimistic":
			txn.Pessimistic = true
		case word == "serializable":
			txn.Serializable = true
		case scans(word, "%d..%d", &txn.Start, &txn.Commit), scans(word, "%d", &txn.Start):
		case scans(word, "client=%d", &txn.Client), scans(word, "time=%d..%d", &txn.Began, &txn.Ended):
		default:
			t.Fatalf("%q in %q has no meaning", word, head)
		}
	}
	for text := range strings.SplitSeq(ops, ";") {
		words := strings.Fields(text)
		from, to, _ := strings.Cut(words[1], "..")
		op := Op{Kind: Kind(words[0]), Key: Bytes(from), To: Bytes(to)}
		if op.Kind == "lock" {
			op.Kind, op.ForUpdate = Get, true
		}
		for _, word := range words[2:] {
			switch key, value, pair := strings.Cut(word, ":"); {
			case pair:
				op.Pairs = append(op.Pairs, Pair{Bytes(key), Bytes(value)})
			case word == "reverse":
				op.Reverse = true
			case word != "-" && !scans(word, "limit=%d", &op.Limit):
				op.Value = Bytes(word)
			}
		}
		txn.Ops = append(txn.Ops, op)
	}
	if err := txn.validate(); err != nil {
		t.Fatalf("%s: %s: %v", head, ops, err)
	}
	return txn
}

// TestCalibrationHistories requires exactly the stated anomalies from both checks, and a
// history for every anomaly.
func TestCalibrationHistories(t *testing.T) {
	all, clean := readExamples(t), 0
	var met []string
	for _, m := range all {
		found := Exact(m.history)
		if !slices.Equal(anomalies(found), m.exact) {
			t.Errorf("%s: Exact reports %q, want %v", m.title, found, m.exact)
		}
		cycles, skews := Lists(m.history)
		if skews > 0 {
			cycles = append(cycles, Finding{Anomaly: "G2-item"})
		}
		if !slices.Equal(anomalies(cycles), m.lists) {
			t.Errorf("%s: Lists reports %q, want %v", m.title, cycles, m.lists)
		}
		if met = slices.Concat(met, m.exact, m.lists); len(found)+len(cycles) == skews {
			clean++
		}
	}
	wanted := []Anomaly{Malformed, Garbage, AbortedRead, IntermediateRead, Internal, LostUpdate, StaleRead, FutureRead,
		BadRange, BadTimestamp, RealTime, NoCommitTime, Unprotected, G2Protected, Duplicate, IncompatibleOrder, "G2-item"}
	for _, cycle := range []Anomaly{G0, G1c, GSingle, GNonadjacent} {
		wanted = append(wanted, cycle, cycle+"-process", cycle+"-realtime")
	}
	for _, a := range wanted {
		if !slices.Contains(met, string(a)) {
			t.Errorf("no history has %s", a)
		}
	}
	t.Logf("%d histories, %d of them without an anomaly", len(all), clean)
}

func TestFindingsExplainThemselves(t *testing.T) {
	texts := map[string]string{
		"G-nonadjacent in real time": `stale-read: T3 read nothing from "y" at 5, but T2 (start 3, commit 4) had written "2"` + "\n" +
			`stale-read: T4 read nothing from "x" at 6, but T1 (start 1, commit 2) had written "1"` + "\n" +
			`G-nonadjacent-realtime: T1 appended to "x" what T3 read; T3 read "y" without the append of T2; T2 ended before T4 began; T4 read "x" without the append of T1`,
		"an unknown outcome appears and disappears": `no-commit-time: T2 (start 3, outcome unknown) took effect, but no commit time fits: ` +
			`T3 saw its write of "x" at 5, and T4 did not see its write of "y" at 6`,
	}
	for _, m := range readExamples(t) {
		if want, ok := texts[m.title]; ok {
			delete(texts, m.title)
			cycles, _ := Lists(m.history)
			var lines []string
			for _, f := range append(Exact(m.history), cycles...) {
				lines = append(lines, f.String())
			}
			if got := strings.Join(lines, "\n"); got != want {
				t.Errorf("%s:\n%s\nwant\n%s", m.title, got, want)
			}
		}
	}
	if len(texts) > 0 {
		t.Errorf("histories are missing: %v", texts)
	}
}

func TestHistorySurvivesJSON(t *testing.T) {
	h := append(simulate(1, 200, noFault), Txn{Outcome: Unknown, Start: 1<<63 + 1, Ended: time.Hour, Ops: []Op{{Kind: Put, Key: "\xff\x00\"\\", Value: "é\n"}}})
	var text bytes.Buffer
	if err := h.Write(&text); err != nil {
		t.Fatal(err)
	}
	if lines := bytes.Count(text.Bytes(), []byte("\n")); lines != len(h) {
		t.Errorf("%d lines for %d transactions", lines, len(h))
	}
	if again, err := Read(&text); err != nil || !reflect.DeepEqual(again, h) {
		t.Errorf("the history changed; error: %v", err)
	}
	for _, bad := range []string{`{"outcome":"fine"}`, `{"outcome":"failed","ops":[{"op":"cas"}]}`, `{"outcome":"failed","stop":1}`,
		`{"outcome":"failed","ops":[{"op":"get","key":"\\x"}]}`, `{"outcome":"failed","ops":[{"op":"put","for_update":true}]}`, `{"outcome":`} {
		if _, err := Read(strings.NewReader(`{"outcome":"failed"}` + bad)); err == nil || !strings.Contains(err.Error(), "transaction 2") {
			t.Errorf("%s: error %v", bad, err)
		}
	}
}

// FuzzChecks requires that no history that can be read makes a check panic.
func FuzzChecks(f *testing.F) {
	for _, fault := range []fault{noFault, noConflictCheck, dirtyRead} {
		var text bytes.Buffer
		if err := simulate(1, 6, fault).Write(&text); err != nil {
			f.Fatal(err)
		}
		f.Add(text.Bytes())
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		h, err := Read(bytes.NewReader(text))
		if err != nil {
			return
		}
		first, _ := Lists(h)
		second, _ := Lists(h)
		if !slices.Equal(first, second) || !slices.Equal(Exact(h), Exact(h)) {
			t.Error("one history gives different findings")
		}
	})
}
