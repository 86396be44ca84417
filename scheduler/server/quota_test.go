package server_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"runtime/pprof"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// Under the race detector, which runs with -short, large values would starve the elections of other tests.
func parallelUnlessShort(t *testing.T) {
	if !testing.Short() {
		t.Parallel()
	}
}

// One key is written until its revisions have taken more than the quota. The old ones are
// given back, so every write succeeds in the end, and the scheduler goes on.
func TestFullDatabaseRecovers(t *testing.T) {
	parallelUnlessShort(t)
	c := config(t.TempDir())
	c.QuotaBackendBytes = 16 << 20
	r := newRig(t, c)
	for i := range rounds(50, 24) {
		value := strings.Repeat(string(rune('a'+i%26)), 1<<20)
		wait.Until(t, fmt.Sprintf("write %d succeeds", i), func() bool {
			_, err := server.Database(r.Server).Put(t.Context(), "/test", value)
			return err == nil
		})
	}
	wait.Until(t, "an id is allocated", func() bool { // the last write may have raised the alarm once more
		resp, err := r.pd.AllocID(t.Context(), &pdpb.AllocIDRequest{Header: r.header})
		return err == nil && resp.Header.Error == nil && resp.Id != 0
	})
	stop(t, r.Server)
	start(t, c)
}

// What is in use takes more than the quota: the scheduler says so, and leads again with a
// larger one.
func TestQuotaTooSmallIsTold(t *testing.T) {
	parallelUnlessShort(t)
	c := config(t.TempDir())
	c.QuotaBackendBytes, c.StatusAddr = 16<<20, "127.0.0.1:0"
	r := newRig(t, c)
	written := 0
	wait.Until(t, "the member reports its full database", func() bool {
		_, err := server.Database(r.Server).Put(t.Context(), fmt.Sprint("/test/", written), strings.Repeat("x", 1<<19))
		if err == nil {
			written++
		}
		resp, err := http.Get("http://" + r.StatusAddr() + "/readyz")
		require.NoError(t, err)
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		told := resp.StatusCode == http.StatusServiceUnavailable && strings.Contains(string(text), "raise it and restart the scheduler")
		return told && written > 20 // free pages can raise an earlier alarm, which a compaction clears
	})
	stop(t, r.Server)
	c.QuotaBackendBytes = 64 << 20
	require.NotZero(t, newRig(t, c).allocID(t))
}

// A member that is lost or removed never clears its alarm, and any alarm stops all writes.
func TestTheAlarmOfALostMemberIsCleared(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	servers, _ := startAll(t, three(t))
	wait.Passes(t, func(c *assert.CollectT) {
		for _, s := range servers {
			require.NotZero(c, s.ClusterID())
		}
	})
	put := func(c *assert.CollectT) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second) // a change of leader loses it
		defer cancel()
		_, err := server.Database(servers[0]).Put(ctx, "/test", "")
		require.NoError(c, err)
	}
	const removed = 42
	lost := uint64(server.Etcd(servers[2]).MemberID())
	stop(t, servers[2])
	for _, member := range []uint64{lost, removed} {
		wait.Passes(t, func(c *assert.CollectT) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err := server.Etcd(servers[0]).Alarm(ctx, &etcdserverpb.AlarmRequest{
				Action: etcdserverpb.AlarmRequest_ACTIVATE, MemberID: member, Alarm: etcdserverpb.AlarmType_NOSPACE,
			})
			require.NoError(c, err)
		})
	}
	wait.Passes(t, put)
	require.Empty(t, server.Etcd(servers[0]).Alarms())
}

// Without its lock, etcd may install a snapshot meanwhile, and the old file then replaces the new one.
func TestTheDatabaseIsRewrittenUnderEtcdsLock(t *testing.T) {
	r := newRig(t, config(t.TempDir()))
	reader := server.Etcd(r.Server).Backend().Snapshot() // the old file stays open until it ends
	done := make(chan error, 1)
	go func() { done <- server.Compact(t.Context(), r.Server) }()
	var stacks strings.Builder
	func() {
		defer func() { require.NoError(t, reader.Close()) }() // also after a failure, or the member could not stop
		wait.Until(t, "the database is being rewritten", func() bool {
			stacks.Reset()
			return pprof.Lookup("goroutine").WriteTo(&stacks, 1) == nil && strings.Contains(stacks.String(), "(*backend).Defrag")
		})
	}()
	require.NoError(t, <-done)
	require.True(t, strings.Contains(stacks.String(), "(*EtcdServer).Defragment"))
}

func TestSafePointIsATimestamp(t *testing.T) {
	r := newRig(t, config(t.TempDir()))
	kv := etcdserverpb.NewKVClient(dial(t, r.Addr()))
	put := func(value string) error {
		_, err := kv.Put(t.Context(), &etcdserverpb.PutRequest{Key: []byte(storage.SafePointPath), Value: []byte(value)})
		return err
	}
	require.NoError(t, put("400000000000000000"))
	require.Equal(t, codes.InvalidArgument, status.Code(put(strings.Repeat("4", 65))))
}
