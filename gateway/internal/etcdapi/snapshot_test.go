package etcdapi_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/etcd/etcdsnapshot"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

// saveSnapshot takes a snapshot, and opens its file.
func saveSnapshot(t *testing.T, c *clientv3.Client) (*etcdsnapshot.File, error) {
	stream, err := c.Snapshot(t.Context())
	if err != nil {
		return nil, err
	}
	data, err := io.ReadAll(stream)
	require.NoError(t, stream.Close())
	if err != nil {
		return nil, err
	}

	path := filepath.Join(t.TempDir(), "snapshot.db")
	require.NoError(t, os.WriteFile(path, data, 0o600))
	file, err := etcdsnapshot.Open(t.Context(), path, t.TempDir())
	require.NoError(t, err)
	require.True(t, file.Verified)
	t.Cleanup(file.Close)
	return file, nil
}

func TestSnapshotsAreConsistentWhileClientsWriteAndCompact(t *testing.T) {
	const keys = 20
	d := deploy(t)
	ctx, stop := context.WithCancel(d.ctx)
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()

	// Each revision writes all keys.
	write := func() error {
		var puts []clientv3.Op
		for i := range keys {
			puts = append(puts, clientv3.OpPut(fmt.Sprint("key", i), strings.Repeat("v", 20<<10)))
		}
		resp, err := d.clients[0].Txn(ctx).Then(puts...).Commit()
		if err == nil {
			_, err = d.clients[0].Compact(ctx, resp.Header.Revision)
		}
		return err
	}
	require.NoError(t, write())
	writer.Go(func() {
		for ctx.Err() == nil {
			_ = write() // the snapshots show whether it succeeds
		}
	})

	revisions := make(map[int64]bool)
	wait.Until(t, "there are snapshots of several revisions", func() bool {
		before, err := d.clients[0].Get(ctx, "none")
		require.NoError(t, err)
		file, err := saveSnapshot(t, d.clients[1])
		require.NoError(t, err)
		require.Greater(t, file.Revision, before.Header.Revision, "a snapshot has all acknowledged writes")

		found := 0
		for kv, err := range file.Keys(ctx, nil) {
			require.NoError(t, err)
			require.Equal(t, file.Revision-1, kv.ModRevision)
			found++
		}
		require.Equal(t, keys, found)

		revisions[file.Revision] = true
		return len(revisions) == 8
	})
}

func TestSnapshotInJSON(t *testing.T) {
	d := deploy(t)
	_, err := d.clients[0].Put(d.ctx, "large", strings.Repeat("v", 1<<20))
	require.NoError(t, err)

	web := network.HTTPClient(nil)
	defer web.CloseIdleConnections()
	resp, err := web.Post("http://"+d.gateways[0].EtcdAddr("etcd")+"/v3/maintenance/snapshot", "", strings.NewReader("{}"))
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode)

	var file []byte
	for lines := json.NewDecoder(resp.Body); lines.More(); {
		var line struct{ Result struct{ Blob []byte } }
		require.NoError(t, lines.Decode(&line))
		file = append(file, line.Result.Blob...)
	}
	require.Greater(t, len(file), 1<<20)
	sum := sha256.Sum256(file[:len(file)-sha256.Size])
	require.True(t, bytes.HasSuffix(file, sum[:]))
}

// freezeSnapshot starts a gateway with a second keyspace, and a snapshot that nobody reads.
func freezeSnapshot(t *testing.T, stall time.Duration) (same, other *clientv3.Client) {
	d := deployWithoutGateways(t)
	web := network.HTTPClient(nil)
	defer web.CloseIdleConnections()
	request := keyspaceadmin.CreateRequest{Name: "other", Kind: "transactional", Config: map[string]string{"api": "etcd"}}
	_, _, err := keyspaceadmin.New(admin.NewClient("http://"+d.cluster.Endpoint(), web.Do)).Create(d.ctx, request)
	require.NoError(t, err)
	require.NoError(t, etcdstore.Create(d.ctx, d.cluster.Keyspace("other")))

	server, err := gateway.Start(d.ctx, gateway.Options{
		Addr: "127.0.0.1:0", Schedulers: []string{d.cluster.Endpoint()}, Timeout: time.Minute, Stall: stall,
		Etcd: []gateway.EtcdEndpoint{{Keyspace: "etcd", Addr: "127.0.0.1:0"}, {Keyspace: "other", Addr: "127.0.0.1:0"}},
	})
	require.NoError(t, err)
	t.Cleanup(server.Close)

	same, other = connect(t, server.EtcdAddr("etcd")), connect(t, server.EtcdAddr("other"))
	for _, key := range []string{"a", "b"} {
		_, err := same.Put(d.ctx, key, strings.Repeat("v", 1<<20))
		require.NoError(t, err)
	}

	conn, err := grpc.NewClient(server.EtcdAddr("etcd"), grpc.WithNoProxy(),
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithStaticStreamWindowSize(64<<10))
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })

	frozen, err := pb.NewMaintenanceClient(conn).Snapshot(d.ctx, new(pb.SnapshotRequest))
	require.NoError(t, err)
	_, err = frozen.Recv()
	require.NoError(t, err)
	return same, other
}

func TestAFrozenSnapshotDelaysOnlyItsOwnCaller(t *testing.T) {
	same, other := freezeSnapshot(t, time.Hour)

	_, err := saveSnapshot(t, other)
	require.NoError(t, err)
	_, err = saveSnapshot(t, same)
	require.ErrorContains(t, err, "already taking a snapshot")
}

func TestAFrozenSnapshotEnds(t *testing.T) {
	same, _ := freezeSnapshot(t, 3*time.Second)
	wait.NoError(t, "the caller can take another snapshot", func() error {
		_, err := saveSnapshot(t, same)
		return err
	})
}

func TestASnapshotWithoutADirectorySaysWhatToDo(t *testing.T) {
	d := deploy(t)
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))

	_, err := d.clients[0].SnapshotWithVersion(d.ctx)
	require.Equal(t, codes.FailedPrecondition, status.Code(err))
	require.ErrorContains(t, err, "start the gateway with TMPDIR")
}
