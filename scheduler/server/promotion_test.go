package server_test

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// logSearch notes whether a log has had a text.
type logSearch struct {
	text  string
	found atomic.Bool
}

func (l *logSearch) Write(line []byte) (int, error) {
	if strings.Contains(string(line), l.text) {
		l.found.Store(true)
	}
	return len(line), nil
}

func TestMemberThatTheLeaderCannotReachGetsNoVote(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	cs := several(t, 3)
	first := start(t, cs[0])

	mistyped := joining(cs[1], first)
	mistyped.AdvertisePeerURLs = cs[2].PeerURLs // nothing listens there
	log := &logSearch{text: "member s0 does not reach member s1 at the peer URL " + mistyped.AdvertisePeerURLs}
	second, err := server.Start(t.Context(), server.Options{
		Config: mistyped, Host: server.Host{NoSync: true}, Logger: slog.New(slog.NewTextHandler(log, nil)),
	})
	require.NoError(t, err)
	defer second.Close(context.Background())
	wait.Until(t, "the member has joined, or says why not", func() bool { return log.found.Load() || second.ClusterID() != 0 })
	require.Zero(t, second.ClusterID())

	stop(t, second)
	allocate(t, []string{first.Addr()}) // the first member is still a majority

	corrected := start(t, joining(cs[1], first))
	wait.Until(t, "the member has joined", func() bool { return corrected.ClusterID() != 0 })
	awaitPeerURLs(t, first, cs[:2])
	stopAll(first, corrected)
}
