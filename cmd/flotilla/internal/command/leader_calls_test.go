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
			call := func(method string, leader *httptest.Server, limit time.Duration) (string, error) {
				ctx, cancel := context.WithTimeout(t.Context(), limit)
				defer cancel()
				req, err := http.NewRequestWithContext(ctx, method, old.URL+"/health?all", nil)
				require.NoError(t, err)

				find := func(context.Context) (string, error) { return leader.Listener.Addr().String(), ctx.Err() }
				resp, err := leaderCalls{send: old.Client().Do, find: find}.do(req)
				if err != nil {
					return "", err
				}
				defer resp.Body.Close()
				body, err := io.ReadAll(resp.Body)
				return string(body), err
			}

			body, err := call(http.MethodGet, successor, time.Minute)
			require.NoError(t, err)
			require.Equal(t, "/health?all", body)

			_, err = call(http.MethodPost, successor, 2*leaderCheckInterval)
			require.Error(t, err)
			_, err = call(http.MethodGet, old, 2*leaderCheckInterval)
			require.Error(t, err, "it still leads")
		})
	}
}
