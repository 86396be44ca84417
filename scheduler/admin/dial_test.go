package admin

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyAReadFollowsTheLeader(t *testing.T) {
	successor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprintf(w, "%q", r.URL.RequestURI())
	}))
	defer successor.Close()

	for name, lost := range map[string]http.HandlerFunc{
		"silent": func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"killed": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		t.Run(name, func(t *testing.T) {
			old := httptest.NewServer(lost)
			defer old.Close()
			// ledBy dials the old leader. Afterwards the given server leads.
			ledBy := func(leader *httptest.Server) *Client {
				current := old
				find := func(ctx context.Context) (string, error) { return current.Listener.Addr().String(), ctx.Err() }
				api, err := Dial(t.Context(), find, old.Client(), false)
				require.NoError(t, err)
				current = leader
				return api
			}
			call := func(method string, api *Client, limit time.Duration) (body string, err error) {
				ctx, cancel := context.WithTimeout(t.Context(), limit)
				defer cancel()
				_, err = api.Do(ctx, method, "/health?all", nil, &body)
				return body, err
			}

			api := ledBy(successor)
			_, err := call(http.MethodPost, api, 2*leaderCheckInterval)
			require.Error(t, err, "a write is not repeated")

			for _, method := range []string{http.MethodGet, http.MethodPost} {
				body, err := call(method, api, time.Minute)
				require.NoError(t, err)
				require.Equal(t, "/health?all", body)
			}

			_, err = call(http.MethodGet, ledBy(old), 2*leaderCheckInterval)
			require.Error(t, err, "it still leads")
		})
	}
}
