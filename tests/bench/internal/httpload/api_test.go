package httpload

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFailuresDoNotCountAsOperations(t *testing.T) {
	ctx, key := t.Context(), []byte("k")
	responding := func(status int, body string) *Conn {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		}))
		t.Cleanup(s.Close)
		c, err := Dial(s.Listener.Addr().String())
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	for api, found := range map[API]string{Flotilla{}: "one", Etcd{}: `{"kvs":[{"key":"aw==","value":"b25l"}]}`} {
		value, err := api.Get(ctx, responding(http.StatusOK, found), key)
		require.NoError(t, err)
		require.Equal(t, "one", string(value))

		busy := responding(http.StatusServiceUnavailable, found)
		_, err = api.Get(ctx, busy, key)
		require.ErrorContains(t, err, "503")
		require.ErrorContains(t, api.Put(ctx, busy, key, key), "503")
	}
	_, err := Etcd{}.Get(ctx, responding(http.StatusOK, `{"header":{"revision":"1"}}`), key)
	require.ErrorContains(t, err, "lacks")
}
