package server_test

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security/guard"
)

// A scheduler also starts with methods that have no policy, but the versions in go.mod have none.
func TestEveryMethodHasAPolicy(t *testing.T) {
	var log bytes.Buffer
	s, err := server.Start(t.Context(), server.Options{Config: config(t.TempDir()), Logger: slog.New(slog.NewTextHandler(&log, nil))})
	require.NoError(t, err)
	stop(t, s)
	require.NotContains(t, log.String(), guard.UnknownMethods)
}
