package member

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/flotillakv/flotilla/security"
)

func TestARemovalDoesNotWaitForAWriteToTheLostMember(t *testing.T) {
	// With this timeout, only the removal can end the write before the test's deadline.
	rafthttp.ConnWriteTimeout = time.Hour
	t.Cleanup(func() { rafthttp.ConnWriteTimeout = rafthttp.DefaultConnWriteTimeout })
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	e, port := startFounder(t)

	urls := types.MustNewURLs([]string{"http://127.0.0.1:1"})
	lost := membership.NewMemberAsLearner("lost", urls, "", nil)
	_, err := e.Server.AddMember(ctx, *lost)
	require.NoError(t, err)
	stream := openRaftStream(t, e, port, lost.ID)
	defer stream.Close()

	// The member stops reading in the middle of a message that no socket has room for.
	port.raft.Send([]*raftpb.Message{{To: new(uint64(lost.ID)), Type: raftpb.MsgHeartbeat.Enum(), Context: make([]byte, 32<<20)}})
	_, err = io.CopyN(io.Discard, stream, 1<<20)
	require.NoError(t, err)

	_, err = e.Server.RemoveMember(ctx, uint64(lost.ID))
	require.NoError(t, err)
}

// startFounder starts the only member of a new cluster, with its peer port.
func startFounder(t *testing.T) (*embed.Etcd, *peerPort) {
	const own = "http://127.0.0.1:0"
	log := slog.New(slog.DiscardHandler)
	c := &Config{Name: "founder", PeerURLs: own, InitialClusterState: "new", Security: new(security.TLS)}
	cfg, err := etcdConfig(c, t.TempDir(), own, log)
	require.NoError(t, err)
	port, err := takePeerPort(c, cfg, log)
	require.NoError(t, err)
	t.Cleanup(port.close)

	e, err := embed.StartEtcd(cfg)
	require.NoError(t, err)
	t.Cleanup(e.Close)
	require.NoError(t, port.serve(e, func(h http.Handler) http.Handler { return h }, nil, log))
	<-e.Server.ReadyNotify()
	return e, port
}

// openRaftStream asks for the Raft messages to a member, as that member would, and waits until etcd uses the stream.
func openRaftStream(t *testing.T, e *embed.Etcd, port *peerPort, member types.ID) io.ReadCloser {
	url := "http://" + port.listener.Addr().String() + rafthttp.RaftStreamPrefix + "/message/" + member.String()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	require.NoError(t, err)
	request.Header.Set("X-Etcd-Cluster-ID", e.Server.Cluster().ID().String())
	request.Header.Set("X-Raft-To", e.Server.MemberID().String())
	request.Header.Set("X-Server-Version", version.Version)
	request.Header.Set("X-Min-Cluster-Version", version.MinClusterVersion)
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, response.StatusCode)

	// etcd sends a heartbeat on a stream every two seconds, and only once it uses the stream.
	_, err = io.CopyN(io.Discard, response.Body, 1)
	require.NoError(t, err)
	return response.Body
}
