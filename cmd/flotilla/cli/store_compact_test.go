package cli

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func TestACompactionThatFailsSaysWhatToDo(t *testing.T) {
	full := func(context.Context, uint64) (server.Compacted, error) {
		return server.Compacted{}, fmt.Errorf("store 3: %w", server.ErrDiskTooFull)
	}
	sendTo := func(o server.StatusOptions) func(*http.Request) (*http.Response, error) {
		return func(r *http.Request) (*http.Response, error) {
			w := httptest.NewRecorder()
			server.NewStatus(o).ServeHTTP(w, r)
			return w.Result(), nil
		}
	}
	for _, c := range []struct {
		send func(*http.Request) (*http.Response, error)
		code int
		text string
	}{
		{sendTo(server.StatusOptions{}), exitPrecondition, "store 3 runs a release that cannot compact on request. Try: upgrade"},
		{sendTo(server.StatusOptions{Compact: full}), exitPrecondition, "no room for the output of a compaction. Try: delete a range"},
		{func(*http.Request) (*http.Response, error) { return nil, context.DeadlineExceeded }, exitTimeout, "keeps what it has gained. Try: a longer --timeout"},
		{func(*http.Request) (*http.Response, error) { return nil, &net.OpError{Op: "dial", Err: net.ErrClosed} }, exitUnreachable, "store 3 is unreachable"},
	} {
		err := new(app).compact(t.Context(), &regionFlags{}, admin.NewClient("http://store", c.send), 3)
		require.Equal(t, c.code, exitCode(err))
		require.Contains(t, describe(err, "flotilla store compact"), c.text)
	}
}

func TestALongCommandDoesNotWaitLongForTheScheduler(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	f := &clusterFlags{scheduler: silent.Addr().String(), timeout: time.Hour, connect: time.Millisecond}
	require.Equal(t, exitUnreachable, exitCode(f.withStore(3, nil)))
}

func TestAWriteToAFullDiskGetsAdviceThatHelps(t *testing.T) {
	full := &client.Canceled{Op: "put", Cause: context.DeadlineExceeded, Last: &region.DiskFull{Store: 1}}
	for _, err := range []error{full, nothingWritten(full)} {
		require.Contains(t, describe(err, "flotilla kv put"), "Try: flotilla status to see the full stores")
	}
}
