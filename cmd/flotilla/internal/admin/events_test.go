package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// slowReader takes each line only after the running time-out has ended, as a pager may.
type slowReader struct {
	timeOut func()
	lines   int
}

func (r *slowReader) Write(line []byte) (int, error) {
	r.timeOut()
	r.lines++
	return len(line), nil
}

func TestASlowReaderGetsAllEvents(t *testing.T) {
	const events = 3
	onePerPage := func(r *http.Request) (*http.Response, error) {
		after, err := strconv.ParseUint(r.URL.Query().Get("after"), 10, 64)
		require.NoError(t, err)
		id, w := after+1, httptest.NewRecorder()
		require.NoError(t, json.NewEncoder(w).Encode(admin.Events{Events: []admin.Event{{ID: id}}, More: id < events, Next: id, Oldest: 1}))
		return w.Result(), r.Context().Err()
	}
	out := new(slowReader)
	p := &eventPrinter{con: &command.Console{Out: out}, f: new(eventFlags), query: admin.EventQuery{After: new(uint64)}, headed: true}
	require.NoError(t, p.catchUp(func(do func(context.Context, *admin.Client) error) error {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		out.timeOut = cancel
		return do(ctx, admin.NewClient("http://scheduler", onePerPage))
	}))
	require.Equal(t, events, out.lines)
}
