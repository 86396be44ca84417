package server_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// permanent returns three configurations that nobody edits after the first start.
func permanent(t *testing.T) []server.Config {
	testlength.SkipIfShort(t)
	t.Parallel()
	cs := three(t)
	for i := range cs {
		cs[i] = withNewCluster(cs[i])
	}
	return cs
}

// awaitedLine is a log that notes whether a text has appeared.
type awaitedLine struct {
	text string
	seen atomic.Bool
}

func (l *awaitedLine) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(l.text)) {
		l.seen.Store(true)
	}
	return len(line), nil
}

// startWaiting returns a member that has logged why it waits. By then a majority would have begun.
func startWaiting(t *testing.T, c server.Config, why string) *server.Server {
	t.Helper()
	log := &awaitedLine{text: why}
	s, err := server.Start(t.Context(), server.Options{
		Config: c, Logger: slog.New(slog.NewTextHandler(log, nil)), Host: server.Host{NoSync: true},
	})
	require.NoError(t, err)
	t.Cleanup(func() { stop(t, s) })

	wait.Until(t, "the member waits or begins", func() bool { return log.seen.Load() || s.ClusterID() != 0 })
	require.NoDirExists(t, filepath.Join(c.DataDir, "etcd"))
	return s
}

func TestInitialClusterLetsARemovedMemberJoin(t *testing.T) {
	cs := permanent(t)
	servers, _ := startAll(t, cs)
	first := servers[0]
	awaitMembers(t, first, "s0", "s1", "s2")

	// s2 is replaced by a member that initial-cluster does not name.
	later := joining(several(t, 1)[0], first)
	later.Name = "later"
	stop(t, servers[2])
	remove(t, first, "s2")
	replacement := start(t, later)
	awaitMembers(t, first, "s0", "s1", "later")

	stop(t, servers[1])
	lost := emptied(t, cs[1])
	ends(t, start(t, lost), "run flotilla member remove s1, and start it again")
	remove(t, first, "s1")
	awaitMembers(t, first, "s0", "later")

	// An interrupted join has left its mark and a learner.
	require.NoError(t, os.WriteFile(filepath.Join(lost.DataDir, "JOINING"), nil, 0o600))
	api := apiOf(t, first)
	wait.Passes(t, func(c *assert.CollectT) {
		_, err := api.Join(t.Context(), admin.JoinRequest{Name: "s1", PeerURL: lost.PeerURLs, Format: 1000})
		require.NoError(c, err)
	})
	wait.Until(t, "s0 lists the learner", func() bool { return len(server.Etcd(first).Cluster().Members()) == 3 })

	back := start(t, lost)
	awaitMembers(t, back, "s0", "s1", "later")
	require.Equal(t, first.ClusterID(), back.ClusterID())
	stopAll(first, replacement, back)
}

func TestInitialClusterCreatesNoSecondCluster(t *testing.T) {
	cs := permanent(t)
	servers, _ := startAll(t, cs)
	awaitMembers(t, servers[0], "s0", "s1", "s2")
	stopAll(servers...)

	b := start(t, emptied(t, cs[1]))
	c := startWaiting(t, emptied(t, cs[2]), "waits for members")
	start(t, cs[0])
	ends(t, b, "if most members have")
	ends(t, c, "if most members have")
}

func TestInitialClusterWaitsForTheSameSection(t *testing.T) {
	cs := permanent(t)
	other := cs[0]
	other.NewCluster.BackupUsers = nil
	a, b := start(t, other), start(t, cs[1])
	c := startWaiting(t, cs[2], "another section new-cluster")
	stop(t, a)

	a = start(t, cs[0])
	awaitMembers(t, a, "s0", "s1", "s2")
	stopAll(a, b, c)
}

func TestInitialClusterJoinsARecoveredMember(t *testing.T) {
	cs := permanent(t)
	b, c := start(t, cs[1]), start(t, cs[2])
	cs[0].RecoverClusterID, cs[0].InitialCluster = 7720682323750397883, ""
	a := start(t, cs[0])

	wait.Until(t, "both have joined", func() bool { return b.ClusterID() != 0 && c.ClusterID() != 0 })
	require.Equal(t, cs[0].RecoverClusterID, b.ClusterID())
	require.Equal(t, cs[0].RecoverClusterID, c.ClusterID())
	stopAll(a, b, c)
}
