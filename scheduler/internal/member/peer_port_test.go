package member

import (
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/flotillakv/flotilla/security"
)

func TestPeerPortLogsAPanicAtTheDefaultLevel(t *testing.T) {
	logFile, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	defer logFile.Close()

	log := slog.New(slog.NewTextHandler(logFile, nil))
	config := &Config{PeerURLs: "http://127.0.0.1:0", Security: new(security.TLS)}
	port, err := takePeerPort(config, embed.NewConfig(), log)
	require.NoError(t, err)
	defer port.close()
	port.server.Handler = http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("a bug") })
	go func() { _ = port.server.Serve(port.listener) }() // ends with the port

	// Package http logs the panic before it closes the connection.
	_, err = http.Get("http://" + port.listener.Addr().String())
	require.Error(t, err)

	logged, err := os.ReadFile(logFile.Name())
	require.NoError(t, err)
	require.Contains(t, string(logged), "a bug")
}
