package command

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyAReadFollowsTheLeader(t *testing.T) {
	successor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.URL.RequestURI())
	}))
	defer successor.Close()

	for name, lost := range map[string]http.HandlerFunc{
		"silent": func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"killed": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		t.Run(name, func(t *testing.T) {
			old := httptest.NewServer(lost)
			defer old.Close()
			ledBy := func(leader *httptest.Server) *leaderCalls {
				find := func(ctx context.Context) (string, error) { return leader.Listener.Addr().String(), ctx.Err() }
				return &leaderCalls{send: old.Client().Do, find: find}
			}
			call := func(method string, calls *leaderCalls, limit time.Duration) (string, error) {
				ctx, cancel := context.WithTimeout(t.Context(), limit)
				defer cancel()
				req, err := http.NewRequestWithContext(ctx, method, old.URL+"/health?all", nil)
				require.NoError(t, err)

				resp, err := calls.do(req)
				if err != nil {
					return "", err
				}
				defer resp.Body.Close()
				body, err := io.ReadAll(resp.Body)
				return string(body), err
			}

			calls := ledBy(successor)
			_, err := call(http.MethodPost, calls, 2*leaderCheckInterval)
			require.Error(t, err, "a write is not repeated")

			for _, method := range []string{http.MethodGet, http.MethodPost} {
				body, err := call(method, calls, time.Minute)
				require.NoError(t, err)
				require.Equal(t, "/health?all", body)
			}

			_, err = call(http.MethodGet, ledBy(old), 2*leaderCheckInterval)
			require.Error(t, err, "it still leads")
		})
	}
}
