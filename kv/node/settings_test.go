package node

import (
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/security/securitytest"
)

// Limits of snapshots change while the store runs; all else is refused, and then
// nothing changes.
func TestSettingsChangeAtRunTime(t *testing.T) {
	n := &Node{}
	n.settings.config, n.settings.level = newConfig(t, "127.0.0.1:2379"), new(slog.LevelVar)
	before := n.settings.inForce()
	page := server.NewStatus(server.StatusOptions{Config: n.configPage, Configure: n.settings.change})
	ask := func(method, body string) (int, string) {
		w := httptest.NewRecorder()
		page.ServeHTTP(w, httptest.NewRequest(method, "/config", strings.NewReader(body)))
		text, err := io.ReadAll(w.Result().Body)
		require.NoError(t, err)
		return w.Code, string(text)
	}
	for body, want := range map[string]string{
		`{"server.addr": "127.0.0.1:1"}`:                                                       "server.addr: cannot be changed while the store runs; changeable keys: server.concurrent-send-snap-limit, ",
		`{"server.concurrent-send-snap-limit": 3, "nonsense": {"a": [1, 2]}}`:                  "nonsense: cannot be changed",
		`{"server.concurrent-send-snap-limit": 3, "server.snap-io-max-bytes-per-sec": "fast"}`: `server.snap-io-max-bytes-per-sec: "fast": `,
		`{"server.concurrent-recv-snap-limit": "many"}`:                                        `server.concurrent-recv-snap-limit: "many": `,
		`{"log.level": "loud", "server.concurrent-send-snap-limit": 3}`:                        `log.level: "loud" is not debug`,
		`{"server.concurrent-recv-snap-limit": null}`:                                          "server.concurrent-recv-snap-limit: null: ",
		`{"server.concurrent-recv-snap-limit": -1}`:                                            "server.concurrent-recv-snap-limit: -1 is negative",
		`server.concurrent-recv-snap-limit = 1`:                                                "the body must have the form",
	} {
		code, text := ask(http.MethodPost, body)
		require.Equal(t, http.StatusBadRequest, code, body)
		require.Contains(t, text, want)
		require.Equal(t, before, n.settings.inForce(), body)
	}

	code, text := ask(http.MethodPost, `{"server.snap-io-max-bytes-per-sec": "50MiB", "server.concurrent-send-snap-limit": 0}`)
	require.Equal(t, http.StatusOK, code, text)
	limits := n.settings.config.Server.snapshots().Limits
	require.Zero(t, limits.Send.AtOnce)
	require.EqualValues(t, 50<<20, limits.Receive.BytesPerSecond)
	_, text = ask(http.MethodGet, "")
	require.Contains(t, text, `"snap-io-max-bytes-per-sec": "50MiB"`)
	require.Contains(t, text, `"concurrent-send-snap-limit": 0`)
	require.Contains(t, text, `"concurrent-recv-snap-limit": 8`)
	require.Contains(t, text, `"level": "info"`)

	code, text = ask(http.MethodPost, `{"log.level": "debug"}`)
	require.Equal(t, http.StatusOK, code, text)
	require.Equal(t, slog.LevelDebug, n.settings.level.Level())
	_, text = ask(http.MethodGet, "")
	require.Contains(t, text, `"level": "debug"`)
}

// Who looks for what is wrong with a certificate can have the log say more.
func TestLogLevelChangesWhileCertificatesAreBroken(t *testing.T) {
	s := settings{config: newConfig(t, "127.0.0.1:2379"), level: new(slog.LevelVar)}
	s.config.Security = securitytest.New(t).Write(t, t.TempDir(), "store", -time.Hour, time.Hour)
	require.NoError(t, os.Remove(s.config.Security.KeyPath))
	require.NoError(t, s.change(map[string]json.RawMessage{logLevel: json.RawMessage(`"debug"`)}))
	require.Equal(t, slog.LevelDebug, s.level.Level())
}
