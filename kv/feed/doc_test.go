package feed

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

// documentedRows returns the cells of the example's table in doc.go, without the rows' numbers.
func documentedRows(t *testing.T) (rows [][]string) {
	doc, err := os.ReadFile("doc.go")
	require.NoError(t, err)

	gap := regexp.MustCompile(` {2,}`)
	for _, row := range regexp.MustCompile(`(?m)^//\t\d (.*)$`).FindAllStringSubmatch(string(doc), -1) {
		rows = append(rows, gap.Split(strings.TrimSpace(row[1]), -1))
	}
	return rows
}

func TestDocumentedExample(t *testing.T) {
	const bufferBytes = 500 // enough for two small changes, but not for a large one
	s := newStore(t, 1, bufferBytes, 100, Limits{})
	s.frozen = true

	var now uint64
	s.feed.opts.Now = func(context.Context) (uint64, error) { return now, nil }

	var source string // of the last page
	s.feed.opts.HasCapacity = func(scan bool) bool {
		source = "from buffer"
		if scan {
			source = "by scan"
		}
		return true
	}

	var sent []string
	receive := func(r *feedpb.WatchResponse) {
		for _, slice := range r.Slices {
			for _, c := range slice.Changes {
				sent = append(sent, fmt.Sprintf("%s@%d", c.Key, c.Commit))
			}
		}
	}

	commit := func(key string, at uint64, valueBytes int) {
		l := mvcc.Lock{Kind: mvcc.Put, Start: at - 1, Value: make([]byte, valueBytes)}
		s.write(func(w *mvcc.Writes) { w.CommitUnlocked(encoded(key), l, mvcc.Front{}, at) })
	}
	lock := mvcc.Lock{Kind: mvcc.Put, Start: 30, Primary: []byte("c"), Value: []byte("v")}

	var c *stream
	events := map[string]func(){
		"the watch begins at 20": func() {
			now = 20
			c = s.watch(Watcher{}, &feedpb.Range{After: 10})
			c.receive = receive
		},
		"b commits at 22":       func() { commit("b", 22, 1) },
		"the closed time rises": func() {},
		"c is locked at 30, d commits at 34": func() {
			s.write(func(w *mvcc.Writes) { w.Lock(encoded("c"), lock) })
			commit("d", 34, 1)
		},
		"c commits at 32": func() {
			s.write(func(w *mvcc.Writes) { w.Commit(encoded("c"), lock, mvcc.Front{}, 32) })
		},
		"e commits at 45, overflow at 50": func() {
			now = 50
			commit("e", 45, 250)
		},
	}

	commit("a", 12, 1)
	rows := documentedRows(t)
	require.Len(t, rows, 7)
	for _, row := range rows {
		event, closed, want := row[0], row[1], row[2:]
		require.Contains(t, events, event)
		events[event]()
		_, err := fmt.Sscan(closed, &s.closed)
		require.NoError(t, err)

		sent = nil
		s.pass(4 * busyInterval)
		require.NoError(t, c.err)

		got := []string{fmt.Sprint(c.spans[0].bufferStart), fmt.Sprint(c.resolved), "nothing"}
		if len(sent) > 0 {
			got[2] = strings.Join(sent, " ") + " " + source
		}
		require.Equal(t, want, got, event)
	}
}
