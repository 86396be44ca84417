package undo

import (
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/testkit/s3test"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
)

func TestOnlyPutsAndDeletionsKeepAKey(t *testing.T) {
	r := start(t, false)
	r.set("old", "deleted", "locked", "same")
	r.mark()
	r.set(absent, "deleted")
	r.set("wrong", "locked", "same")

	kept := must(r.undo(attempt{afterPreview: func() {
		r.set(absent, "deleted")
		r.set("wrong", "same")
		require.NoError(t, r.KV.Update(r.ctx, func(tx *client.Tx) error {
			return errorOf(tx.BatchGetForUpdate(r.ctx, [][]byte{[]byte("locked"), []byte("same")}))
		}))
	}}))
	require.Equal(t, []string{"deleted", "same"}, kept)
	require.Equal(t, map[string]string{"locked": "old", "same": "wrong"}, must(r.read()))
}

func TestDeadlinesReturn(t *testing.T) {
	r := start(t, false)
	rows := func() (all []bulk.Row) {
		for row, err := range r.Rows(r.ctx, 0, nil, nil) {
			all = append(all, must(row, err))
		}
		return all
	}

	url := t.TempDir()
	r.backUp(url)
	must(r.KV.Txn().PutTTL(r.ctx, []byte("long"), []byte("v"), time.Hour))
	want := rows()
	committed := must(r.KV.Txn().PutTTL(r.ctx, []byte("short"), []byte("v"), time.Millisecond))
	r.markAt(committed)
	wait.Until(t, "the key has expired", func() bool { return len(rows()) == 1 })
	r.backUp(url)

	for _, r.o.URL = range []string{"", url} {
		r.set("v", "long")
		must(r.undo(attempt{}))
		require.Equal(t, want, rows())
	}

	r.o.NoExpiry = true
	must(r.undo(attempt{}))
	require.Equal(t, []bulk.Row{{Key: []byte("long"), Value: []byte("v")}, {Key: []byte("short"), Value: []byte("v")}}, rows())
}

func TestKeyThatExpiresAfterThePreviewIsNotCountedAsRestored(t *testing.T) {
	r := start(t, false)
	r.markAt(must(r.KV.Txn().PutTTL(r.ctx, []byte("short"), []byte("v"), time.Second)))
	r.set("wrong", "short")
	deadline := time.Now().Add(time.Second)

	j := must(Open(r.ctx, r.Cluster, r.o))
	defer j.Close(r.ctx)
	must(j.Preview(r.ctx, func(Action, []byte) {}))
	wait.Until(t, "the earlier deadline has passed", func() bool { return expiryTime(must(r.Now(r.ctx))).After(deadline) })

	require.Equal(t, Counts{Delete: 1}, must(j.Apply(r.ctx, nil)).Counts)
	require.Empty(t, must(r.read()))
}

func TestKeysReturnFromAnEncryptedChainOnS3(t *testing.T) {
	s3 := s3test.Start(t)
	for _, variable := range s3.Env() {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	identity, recipient, err := backup.NewKey()
	require.NoError(t, err)

	r := newRig(t, false)
	for _, key := range []string{"in the full backup", "in a layer"} {
		r.set("old", key)
		r.backUp(s3.URL, recipient)
	}
	want := must(r.read())
	r.set(absent, "in the full backup", "in a layer")

	r.o.URL = s3.URL
	require.ErrorContains(t, errorOf(r.undo(attempt{})), "encrypted")
	r.o.Identities = []string{identity}
	must(r.undo(attempt{}))
	require.Equal(t, want, must(r.read()))
}

func TestInterruptedUndoHoldsItsMoment(t *testing.T) {
	r := start(t, false, testcluster.GCLifeTime(10*time.Minute))
	r.set("old", "a", "b")
	r.mark()
	r.set(absent, "a", "b")
	require.Error(t, errorOf(r.undo(attempt{stopAt: 1})))

	r.servers.Advance(time.Hour)
	require.LessOrEqual(t, r.servers.RunGC(), r.o.At.At(0))

	r.o.Missing = true
	require.ErrorContains(t, errorOf(r.undo(attempt{})), "another undo of these keys has not finished")
	r.o.Missing = false
	must(r.undo(attempt{}))
	require.Len(t, must(r.read()), 2)

	require.Greater(t, r.servers.RunGC(), r.o.At.At(0))
	require.Contains(t, command.Describe(errorOf(r.undo(attempt{})), "undo"), backupAdvice)
}

func TestRangeDeletionEndsAnUndo(t *testing.T) {
	r := start(t, false)
	r.KV = r.servers.PrefixKeyspace("prefixed", []byte("p/"))
	r.set("old", "a", "b")
	r.mark()
	r.set("wrong", "a", "b")

	j := must(Open(r.ctx, r.Cluster, r.o))
	defer j.Close(r.ctx)
	must(j.Preview(r.ctx, func(Action, []byte) {}))

	store := must(r.Scheduler.GetAllStores(r.ctx))[0]
	conn := must(grpc.NewClient(store.Address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy()))
	defer conn.Close()
	request := &kvrpcpb.UnsafeDestroyRangeRequest{StartKey: []byte("p/a"), EndKey: []byte("p/c")}

	// The deletion comes when both snapshots have been read.
	j.o.Progress = func(p backup.Progress) {
		if p.Keys == 2 {
			require.Empty(t, must(tikvpb.NewTikvClient(conn).UnsafeDestroyRange(r.ctx, request)).Error)
			require.Empty(t, must(r.read()))
		}
	}
	require.ErrorAs(t, errorOf(j.Apply(r.ctx, nil)), new(*bulk.Deleted))
	require.Empty(t, must(r.read()))
	require.False(t, j.Unfinished())
}
