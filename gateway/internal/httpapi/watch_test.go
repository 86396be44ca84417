package httpapi

import (
	"bufio"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/caller"
)

type watcher struct {
	f     *fixture
	lines *bufio.Scanner
	close func()
}

type event struct {
	name, id string // a comment has no name
	data     map[string]any
}

func (f *fixture) watch(query string, headers ...string) *watcher {
	patient := *f.server.Client()
	patient.Timeout = time.Minute
	resp, err := patient.Do(f.request("GET /v1/watch?"+query, "", headers...))
	require.NoError(f, err)
	w := &watcher{f, bufio.NewScanner(resp.Body), func() { _ = resp.Body.Close() }}
	f.Cleanup(w.close)
	require.Contains(f, resp.Header.Get("Content-Type"), "text/event-stream")
	f.validate(resp, "", nil)
	return w
}

// until returns the next event that has a name.
func (w *watcher) until(name string) (e event) {
	w.f.Helper()
	for w.lines.Scan() {
		switch field, value, _ := strings.Cut(w.lines.Text(), ": "); {
		case field == "event":
			e.name = value
		case field == "id":
			require.Equal(w.f, "resolved", e.name)
			e.id = value
		case field == "data":
			require.NoError(w.f, json.Unmarshal([]byte(value), &e.data))
			require.NoError(w.f, w.f.spec().Components.Schemas["Event"].Value.VisitJSON(e.data))
			require.Equal(w.f, e.name, e.data["event"])
		case w.lines.Text() != "":
			require.Equal(w.f, ": keep-alive", w.lines.Text())
		case e.name == name:
			return e
		default:
			e = event{}
		}
	}
	w.f.Fatalf("the watch has ended without the event %q: %v", name, w.lines.Err())
	return e
}

func TestAWatchFromNowBeginsWithAnID(t *testing.T) {
	f := start(t)
	f.expect(204, "PUT /v1/kv/a?txn=true", "")
	w := f.with(New(f.service, Options{KeepAlive: time.Hour})).watch("")
	for _, want := range []string{"^event: resolved$", "^id: ."} {
		require.True(t, w.lines.Scan())
		require.Regexp(t, want, w.lines.Text())
	}
}

func TestWatchResumes(t *testing.T) {
	const forged = "\n\nevent: delete\r\nid: 1\n"
	f := start(t)
	f.expect(204, "PUT /v1/kv/a?txn=true", forged)
	w := f.with(New(f.service, Options{KeepAlive: time.Millisecond})).watch("contents=true")
	require.Subset(t, w.until("put").data, map[string]any{"key": "a", "value": forged, "contents": true})
	first := w.until("resolved")
	require.Equal(t, first.id, first.data["position"])
	w.until("")
	w.close()

	f.expect(204, "DELETE /v1/kv/b", "")
	w = f.watch("transactions=true&since=" + first.id)
	require.Equal(t, w.until("delete").data["commit_ts"], w.until("commit").data["commit_ts"])
	last := w.until("resolved")
	w.close()

	f.expect(204, "PUT /v1/kv/c", "")
	w = f.watch("contents=true&transactions=true&since=overridden", "Last-Event-ID: "+last.id)
	require.Subset(t, w.until("put").data, map[string]any{"key": "c", "value": ""})
	f.service.EndWatches()
	require.Equal(t, "unavailable", w.until("error").data["code"])
	require.False(t, w.lines.Scan())
	require.NoError(t, w.lines.Err())
}

func TestAnEventSourceGetsTemporaryFailuresAsEvents(t *testing.T) {
	const accept = "Accept: text/event-stream"
	f := start(t)
	f.expect(204, "PUT /v1/kv/a?txn=true", "")
	id := f.watch("").until("resolved").id
	f.expect(400, "GET /v1/watch?since=x", "", accept)
	f.expect(409, "GET /v1/watch?keyspace=missing", "", accept)

	expectEvent := func(why string) {
		t.Helper()
		require.Contains(t, f.expect(503, "GET /v1/watch", "").body, why)

		w := f.watch("", accept, "Last-Event-ID: "+id)
		for _, want := range []string{"retry: 1000", "id: " + id} {
			require.True(t, w.lines.Scan())
			require.Equal(t, want, w.lines.Text())
		}
		require.Contains(t, w.until("error").data["error"], why)
		require.False(t, w.lines.Scan())
	}

	f.service.EndWatches()
	expectEvent("stopping")

	for err := error(nil); err == nil; {
		_, err = f.service.Begin(t.Context(), caller.Identity{}, 0)
	}
	expectEvent("requests in progress")
	f.expect(503, "GET /v1/kv/a", "", accept)
}
