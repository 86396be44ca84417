package node

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
)

func newConfig(t *testing.T, scheduler string) Config {
	t.Helper()
	c := DefaultConfig()
	c.Storage.DataDir = filepath.Join(t.TempDir(), "store")
	c.Server.Addr, c.Server.StatusAddr = "127.0.0.1:0", "127.0.0.1:0"
	c.PD.Endpoints = []string{scheduler}
	return c
}

// heard passes on what a node says of one attribute in its log.
type heard struct {
	slog.Handler
	key   string
	value chan string
}

func (h heard) Enabled(context.Context, slog.Level) bool { return true }

func (h heard) Handle(_ context.Context, r slog.Record) error {
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == h.key {
			select {
			case h.value <- a.Value.String():
			default: // the first one counts
			}
		}
		return true
	})
	return nil
}

// A store that waits for its scheduler is alive and not ready, and can be stopped.
func TestWaitingForTheScheduler(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	status, ended := make(chan string, 1), make(chan error, 1)
	log := slog.New(heard{slog.DiscardHandler, "status", status})
	go func() {
		_, err := Start(ctx, Options{Config: newConfig(t, "127.0.0.1:1"), Logger: log})
		ended <- err
	}()
	addr := <-status
	require.Equal(t, http.StatusOK, get(t, addr, "/livez"))
	require.Equal(t, http.StatusServiceUnavailable, get(t, addr, "/readyz"))
	require.Equal(t, http.StatusOK, get(t, addr, "/status"))
	cancel()
	require.ErrorIs(t, <-ended, context.Canceled)
}

func TestTheStatusPortRejectsForeignWebPages(t *testing.T) {
	mute, err := net.Listen("tcp", "127.0.0.1:0") // a scheduler that never answers
	require.NoError(t, err)
	t.Cleanup(func() { _ = mute.Close() })
	level := new(slog.LevelVar)
	status, ended := make(chan string, 1), make(chan error, 1)
	o := Options{Config: newConfig(t, mute.Addr().String()), Logger: slog.New(heard{slog.DiscardHandler, "status", status}), LogLevel: level}
	go func() {
		_, err := Start(t.Context(), o)
		ended <- err
	}()
	t.Cleanup(func() { require.ErrorIs(t, <-ended, context.Canceled) })
	own := "http://" + <-status
	postFrom := func(origin string) int {
		req, err := http.NewRequest(http.MethodPost, own+"/config", strings.NewReader(`{"log.level": "debug"}`))
		require.NoError(t, err)
		req.Header.Set("Origin", origin)
		req.Close = true
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		return resp.StatusCode
	}
	require.Equal(t, http.StatusForbidden, postFrom("http://localhost:1"))
	require.Equal(t, slog.LevelInfo, level.Level())
	require.Equal(t, http.StatusOK, postFrom(own))
	require.Equal(t, slog.LevelDebug, level.Level())
}

func get(t *testing.T, addr, page string) int {
	t.Helper()
	resp, err := http.Get("http://" + addr + page)
	require.NoError(t, err)
	_, err = io.Copy(io.Discard, resp.Body)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	return resp.StatusCode
}

// The address of a store where the scheduler's belongs is named, and what is there.
func TestWhatIsNoSchedulerIsRefused(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	other := grpc.NewServer()
	go func() { _ = other.Serve(l) }() // ends with Stop
	defer other.Stop()
	_, err = Start(t.Context(), Options{Config: newConfig(t, l.Addr().String())})
	require.ErrorContains(t, err, "pd.endpoints: "+l.Addr().String()+" is not a scheduler")
}
