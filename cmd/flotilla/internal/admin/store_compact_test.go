package admin

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/server"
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
		{sendTo(server.StatusOptions{Compact: full}), command.ExitPrecondition, "no room for the output of a compaction. Try: delete a range"},
		{func(*http.Request) (*http.Response, error) { return nil, context.DeadlineExceeded }, command.ExitTimeout, "keeps what it has gained. Try: a longer --timeout"},
		{func(*http.Request) (*http.Response, error) { return nil, &net.OpError{Op: "dial", Err: net.ErrClosed} }, command.ExitUnreachable, "store 3 is unreachable"},
	} {
		err := compact(t.Context(), new(command.Console), &clusterFlags{}, admin.NewClient("http://store", c.send), 3)
		require.Equal(t, c.code, command.ExitCode(err))
		require.Contains(t, command.Describe(err, "flotilla store compact"), c.text)
	}
}
