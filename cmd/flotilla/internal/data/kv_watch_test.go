package data

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/client"
)

func TestWatchTimes(t *testing.T) {
	wall := time.Date(2026, 1, 31, 9, 30, 0, 0, time.UTC)
	in := func(d time.Duration) client.Timestamp { return client.TimestampOf(wall.Add(d)) }
	now, elsewhere := in(0)-5, client.Position{Cluster: 7, Time: in(time.Hour)}
	for _, c := range []struct {
		since, until string
		cluster      uint64
		after, end   client.Timestamp
		err          string
	}{
		{},
		{since: "5m", until: "now", after: in(-5 * time.Minute), end: now},
		{since: "2026-01-31T09:30:00.5Z", after: now},
		{since: "30000d", after: 1}, // zero would be the present
		{since: "\ufeff" + elsewhere.String() + "\r\n", cluster: 7, after: elsewhere.Time},
		{until: "now", after: now, end: now},
		{until: "+30s", end: in(30 * time.Second)},
		{until: "2026-01-31T10:30Z", end: in(time.Hour)},
		{until: elsewhere.String(), cluster: 7, end: elsewhere.Time},
		{since: client.Position{Cluster: 8, Time: now}.String(), until: elsewhere.String(), err: "different clusters"},
		{until: "30s", err: "such as +30s"},
		{since: "1m", until: "2m", err: "--until is before --since"},
		{since: "+1m", err: "--since +1m is in the future"},
	} {
		var times watchTimes
		for flag, text := range map[*watchTime]string{&times.since: c.since, &times.until: c.until} {
			if text != "" {
				require.NoError(t, flag.Set(text))
			}
		}
		after, end, err := times.resolve(now)
		if c.err != "" {
			require.ErrorContains(t, err, c.err)
			continue
		}
		require.NoError(t, err, c)
		require.Equal(t, client.Position{Cluster: c.cluster, Time: c.after}, after, c)
		require.Equal(t, c.end, end, c)
	}
	for _, text := range []string{"", " ", "+", "09:30", "7:0", "1700000000", "null"} {
		require.Error(t, new(watchTime).Set(text), text)
	}
}

// The watch begins at 10, the cluster has recorded range deletions since 20, and two follow.
func TestWatchPrintsResets(t *testing.T) {
	resolved := func(at client.Timestamp) client.Event {
		return client.Event{Kind: client.EventResolved, Position: client.Position{Cluster: 7, Time: at}}
	}
	events := []client.Event{
		{Kind: client.EventReset, At: 10, DeletedAt: 20},
		{Kind: client.EventPut, Key: []byte("old"), Start: 1, Commit: 2, Contents: true},
		{Kind: client.EventPut, Key: []byte("\x1b"), Value: []byte("a\tb"), Start: 11, Commit: 12},
		resolved(30),
		{Kind: client.EventReset, To: []byte("m"), At: 30, DeletedAt: 31},
		{Kind: client.EventReset, From: []byte("m"), At: 30, DeletedAt: 32},
		resolved(40),
		{Kind: client.EventReset, At: 40, DeletedAt: 41},
	}
	printed := func(p eventPrinter) string {
		var out strings.Builder
		p.con, p.watch.After.Time = &command.Console{Out: &out, Err: &out}, 10
		p.recordedSince = func() client.Timestamp { return 20 }
		for _, e := range events {
			require.NoError(t, p.print(e))
		}
		return strings.ReplaceAll(out.String(), command.WallTime(time.UnixMilli(0)), "T")
	}
	require.Equal(t, `flotilla: the cluster has recorded range deletions since T; keys that an earlier one removed do not appear
T	put	hex:1b	hex:610962
T	reset	keys may have been deleted as a range, or writes lost; --contents shows those that remain
T	reset	keys may have been deleted as a range, or writes lost; --contents shows those that remain
`, printed(eventPrinter{}))
	require.Equal(t, `T	exists	old
T	put	hex:1b
T	reset	(start)	m
T	reset	m	(end)
T	reset	(start)	(end)
`, printed(eventPrinter{watch: client.Watch{Contents: true}, keysOnly: true}))
	events = events[:4]
	require.Equal(t, `{"event":"reset","from":"","to":"","time":"T","at_ts":"10","deleted_ts":"20"}
{"event":"put","key":"old","value":"","contents":true,"time":"T","commit_ts":"2","start_ts":"1"}
{"event":"put","key":"hex:1b","value":"hex:610962","time":"T","commit_ts":"12","start_ts":"11"}
{"event":"resolved","position":"7:30","time":"T","resolved_ts":"30"}
`, printed(eventPrinter{json: true}))
}

// The contents arrive in pages, and the regions in any order.
func TestWatchPrintsOnlyRepeatedResets(t *testing.T) {
	var out strings.Builder
	p := eventPrinter{con: &command.Console{Out: &out}, watch: client.Watch{Raw: true}, keysOnly: true}
	for _, page := range [][2]string{{"m", "p"}, {"", "c"}, {"p", ""}, {"c", "m"}, {"d", "e"}, {"x", ""}} {
		require.NoError(t, p.print(client.Event{Kind: client.EventReset, From: []byte(page[0]), To: []byte(page[1])}))
		require.NoError(t, p.print(client.Event{Kind: client.EventPut, Key: []byte(page[0] + "1"), Contents: true}))
	}
	require.Equal(t, `exists	m1
exists	1
exists	p1
exists	c1
reset	d	e
exists	d1
reset	x	(end)
exists	x1
`, out.String())
}
