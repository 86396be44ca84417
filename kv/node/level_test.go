package node

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/proto/kind"
)

// marked reports whether the directory of a store has the format of level 2.
func marked(t *testing.T, dir string) bool {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, identFile))
	require.NoError(t, err)
	return strings.HasPrefix(string(text), "flotilla store, format 3\n")
}

func TestLevelComesIntoForceWhenAStoreNeedsIt(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.awaitReady()
	require.NoError(t, c.client().Put(t.Context(), []byte("k"), []byte("1")))
	c.closeStores()
	for _, config := range c.configs {
		require.False(t, marked(t, config.Storage.DataDir), "no store has needed it")
	}

	c.startSome(2) // the third store is down
	began := time.Now()
	require.Eventually(t, c.nodes[0].upgraded, patience, time.Millisecond)
	t.Logf("in force after %v", time.Since(began))
	require.NoError(t, c.client().Put(t.Context(), []byte("k"), []byte("2")))
	require.True(t, marked(t, c.configs[0].Storage.DataDir))
	require.True(t, marked(t, c.configs[1].Storage.DataDir), "it has heard from the first store")
	require.False(t, marked(t, c.configs[2].Storage.DataDir))

	// Without the scheduler, the stores keep what they knew and tell the third.
	c.scheduler.RecoverClusterID = c.server.ClusterID()
	c.closeStores()
	c.closeScheduler()
	c.startStores()
	require.True(t, c.nodes[0].level.inForce.Load())
	require.Eventually(t, c.nodes[2].level.inForce.Load, patience, time.Millisecond)
	require.True(t, marked(t, c.configs[2].Storage.DataDir))

	// A replacement scheduler learns the level, and tells a new store.
	c.scheduler.DataDir += "-new"
	c.startScheduler()
	require.Eventually(t, c.nodes[0].registered.Load, patience, time.Millisecond)
	config := newConfig(t, c.server.Addr())
	fresh, err := Start(t.Context(), Options{Config: config})
	require.NoError(t, err)
	c.nodes = append(c.nodes, fresh)
	require.True(t, marked(t, config.Storage.DataDir))
}

type wireMessage interface {
	Reset()
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}

// sentFrames is the sending end of a stream, and receivedFrames the other.
type (
	sentFrames struct {
		grpc.ClientStream
		frames [][]byte
	}
	receivedFrames struct {
		grpc.ServerStream
		frames [][]byte
	}
)

func (s *sentFrames) SendMsg(m any) error {
	data, err := m.(wireMessage).Marshal()
	s.frames = append(s.frames, data)
	return err
}

func (s *receivedFrames) RecvMsg(m any) error {
	data := s.frames[0]
	s.frames = s.frames[1:]
	m.(wireMessage).Reset()
	return m.(wireMessage).Unmarshal(data)
}

func levelIn(t *testing.T, path string) *level {
	t.Helper()
	dir, err := openDataDir(path, "")
	require.NoError(t, err)
	t.Cleanup(dir.Close)
	return newLevel(&Node{dir: dir, ident: *dir.ident, log: slog.New(slog.DiscardHandler), done: make(chan error, 1), base: slog.New(slog.DiscardHandler)})
}

func TestDirectoryIsMarkedBeforeTheNextMessage(t *testing.T) {
	m := &raft_serverpb.RaftMessage{RegionId: 7, ToPeer: &metapb.Peer{Id: 8, StoreId: 4}}
	for method, c := range map[string]struct{ sent, got wireMessage }{
		raftMethod:     {&tikvpb.BatchRaftMessage{Msgs: []*raft_serverpb.RaftMessage{m}}, new(tikvpb.BatchRaftMessage)},
		snapshotMethod: {&raft_serverpb.SnapshotChunk{Message: m}, new(raft_serverpb.SnapshotChunk)},
	} {
		t.Run(method, func(t *testing.T) {
			sender, wire := levelIn(t, claimed(t)), new(sentFrames)
			stream, err := sender.announce(t.Context(), nil, nil, method,
				func(context.Context, *grpc.StreamDesc, *grpc.ClientConn, string, ...grpc.CallOption) (grpc.ClientStream, error) {
					return wire, nil
				})
			require.NoError(t, err)
			require.NoError(t, stream.SendMsg(c.sent))
			require.NoError(t, sender.note())
			require.NoError(t, stream.SendMsg(c.sent))
			require.NoError(t, stream.SendMsg(c.sent))
			require.Len(t, wire.frames, 4, "one announcement")

			receive := func(l *level, frames [][]byte, handle func(grpc.ServerStream)) {
				require.NoError(t, l.listen(nil, &receivedFrames{frames: frames}, &grpc.StreamServerInfo{FullMethod: method},
					func(_ any, s grpc.ServerStream) error { handle(s); return nil }))
			}
			dir := claimed(t)
			receive(levelIn(t, dir), wire.frames, func(s grpc.ServerStream) {
				for _, want := range []bool{false, true, true} {
					require.NoError(t, s.RecvMsg(c.got))
					require.Equal(t, c.sent, c.got)
					require.Equal(t, want, marked(t, dir))
				}
			})

			dir = claimed(t)
			unwritable := levelIn(t, dir)
			require.NoError(t, os.Mkdir(filepath.Join(dir, identFile+".tmp"), 0o700))
			receive(unwritable, wire.frames[1:], func(s grpc.ServerStream) { require.ErrorContains(t, s.RecvMsg(c.got), "write STORE") })
			require.False(t, unwritable.inForce.Load())
		})
	}
}

func TestStreamOfAHigherLevelEnds(t *testing.T) {
	data, err := (&raft_serverpb.SnapshotChunk{Message: &raft_serverpb.RaftMessage{XXX_unrecognized: kind.AppendInForce(nil, kind.Level+1)}}).Marshal()
	require.NoError(t, err)
	dir := claimed(t)
	err = listening{&receivedFrames{frames: [][]byte{data}}, levelIn(t, dir)}.RecvMsg(new(raft_serverpb.SnapshotChunk))
	require.ErrorContains(t, err, "upgrade it")
	require.False(t, marked(t, dir))
}

func TestKindAndLevelKeepEachOther(t *testing.T) {
	dir := claimed(t)
	l := levelIn(t, dir)
	require.NoError(t, l.note())
	require.NoError(t, l.dir.amend(func(i *ident) { i.kind = kind.Transactional }))
	text, err := os.ReadFile(filepath.Join(dir, identFile))
	require.NoError(t, err)
	require.Equal(t, "flotilla store, format 3\ncluster 7569012345678901234\nstore 4\nengine badger\nkind transactional\ncrc32c cc3e8433\n", string(text))
	found, err := decodeIdent(text)
	require.NoError(t, err)
	require.Equal(t, ident{sample.cluster, sample.store, sample.engine, kind.Transactional, true}, found)
}
