package undo

import (
	"context"
	"encoding/binary"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
	"github.com/flotillakv/flotilla/internal/testkit/cutfold"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

func TestLeasesReturnWithTheirKeys(t *testing.T) {
	r := start(t, true)
	lease := func(id int64, key string) {
		must(r.store.LeaseGrant(r.ctx, &pb.LeaseGrantRequest{ID: id, TTL: 6000}))
		must(r.store.Put(r.ctx, &pb.PutRequest{Key: []byte(key), Lease: id}))
	}
	revoke := func(id int64) { must(r.store.LeaseRevoke(r.ctx, &pb.LeaseRevokeRequest{ID: id})) }

	lease(1, "revoked")
	lease(2, "moved")
	lease(3, "revoked late")
	r.mark()
	revoke(1)
	lease(4, "moved")
	r.set(absent, "revoked late")

	kept := must(r.undo(attempt{afterPreview: func() {
		revoke(3)
		lease(5, "late")
	}}))
	require.Equal(t, []string{"revoked late"}, kept)
	require.Equal(t, map[string]string{"revoked": "", "moved": "", "late": ""}, must(r.read()))
	r.requireIntact()

	revoke(1)
	revoke(4)
	revoke(5)
	require.Equal(t, map[string]string{"moved": ""}, must(r.read()))

	watched := r.store.Head().Revision
	r.o.NoExpiry = true
	must(r.undo(attempt{}))
	revoke(2)
	require.Len(t, must(r.read()), 3)
	r.requireIntact()

	_, _, err := r.store.Events(r.ctx, watched+1)
	require.ErrorIs(t, err, rpctypes.ErrGRPCCompacted)
}

// A sequencer stores deadlines that are minutes too late. An undo must not go by those.
func TestLeaseThatHasRunOutDoesNotReturn(t *testing.T) {
	for _, source := range []string{"history", "backup"} {
		t.Run(source, func(t *testing.T) {
			r := start(t, true)
			dial := func(ctx context.Context, addr string) (io.ReadWriteCloser, error) {
				return sequencerpb.Dial(ctx, addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
			}
			links := etcdstore.NewLinks(etcdstore.LinkOptions{ClusterID: r.Scheduler.ClusterID, Dial: dial})
			gateway := etcdstore.Open(etcdstore.Options{Client: r.KV, Links: links})
			defer gateway.Close()
			wait.Until(t, "the sequencer has begun its term", func() bool { return gateway.Stats().TailBytes > 0 })

			ttls := map[string]int64{"run out": 3, "revoked by mistake": 60}
			for key, ttl := range ttls {
				must(gateway.LeaseGrant(r.ctx, &pb.LeaseGrantRequest{ID: ttl, TTL: ttl}))
				must(gateway.Put(r.ctx, &pb.PutRequest{Key: []byte(key), Lease: ttl}))
			}
			gateway.Close()

			if source == "backup" {
				r.o.URL = t.TempDir()
				r.backUp(r.o.URL)
			} else {
				r.mark()
			}
			runsOut := must(r.Now(r.ctx)).Time().Add(3 * time.Second)
			for _, id := range ttls {
				must(r.store.LeaseRevoke(r.ctx, &pb.LeaseRevokeRequest{ID: id}))
			}
			wait.Until(t, "the short lease has run out", func() bool {
				return expiryTime(must(r.Now(r.ctx))).After(runsOut)
			})

			must(r.undo(attempt{}))
			require.Equal(t, map[string]string{"revoked by mistake": ""}, must(r.read()))
			require.Less(t, must(r.store.LeaseTimeToLive(r.ctx, &pb.LeaseTimeToLiveRequest{ID: 60})).TTL, int64(58))
			r.requireIntact()
		})
	}
}

func TestUnfinishedUndoIsNeverServed(t *testing.T) {
	r := start(t, true)
	r.mark()
	r.set("new", "a", "b", "c", "d", "e", "f", "g")
	want := must(r.read())
	require.Error(t, errorOf(r.undo(attempt{stopAt: 6})))

	for _, err := range []error{
		errorOf(r.read()), errorOf(etcdstore.Restart(r.ctx, r.KV)), errorOf(etcdstore.BeginImport(r.ctx, r.KV)),
		errorOf(etcdstore.Repair(r.ctx, r.KV, etcdstore.RebuildOptions{RecoveredAt: 1})),
	} {
		require.ErrorContains(t, err, "flotilla undo has not finished")
	}
	require.True(t, r.store.Stopped())

	// Another machine can neither select the half state, nor does it need the first one's directory.
	first := r.o
	r.o.StateDir = t.TempDir()
	r.mark()
	require.ErrorContains(t, errorOf(r.undo(attempt{})), "incomplete or damaged at that time")
	r.o = Options{Options: r.o.Options, Abandon: true}
	must(r.undo(attempt{}))

	r.o = first
	require.ErrorContains(t, errorOf(r.undo(attempt{})), "the undo cannot continue")
	require.Equal(t, want, must(r.read()))
	r.requireIntact()
}

func TestForceEndsAnUndoThatCannotBeAbandoned(t *testing.T) {
	r := start(t, true)
	r.set("old", "kept")
	r.mark()
	r.set("new", "a", "b", "c", "d", "e", "f", "g")
	require.Error(t, errorOf(r.undo(attempt{stopAt: 6})))
	first := r.o

	must(etcdstore.Repair(r.ctx, r.KV, etcdstore.RebuildOptions{Force: true, DryRun: true}))
	require.ErrorContains(t, errorOf(r.read()), "flotilla undo has not finished")

	_, _, err := etcdstore.Rebuild(r.ctx, r.KV, etcdstore.RebuildOptions{Force: true})
	require.NoError(t, err)
	require.ErrorContains(t, errorOf(r.undo(attempt{})), "the undo cannot continue")
	require.Subset(t, must(r.read()), map[string]string{"kept": "old", "g": "new"})
	r.requireIntact()

	// The command names that way out once the keys from before the undo are collected.
	require.Error(t, errorOf(r.undo(attempt{stopAt: 1})))
	r.servers.Advance(writingHold + time.Hour)
	r.servers.RunGC()
	r.o = Options{Options: first.Options, Abandon: true}
	require.Contains(t, command.Describe(errorOf(r.undo(attempt{})), "undo"), "restart-history app --force")

	// After a recovery, no force is needed.
	must(etcdstore.Repair(r.ctx, r.KV, etcdstore.RebuildOptions{RecoveredAt: must(r.Now(r.ctx))}))
}

func TestBackupMayHaveHigherRevisions(t *testing.T) {
	lost, url := start(t, true), t.TempDir()
	lost.set("old", "a", "b", "c", "d", "e", "f", "g")
	lost.backUp(url)

	r := newRig(t, true)
	r.set("new", "z")
	r.o.URL = url
	require.Error(t, errorOf(r.undo(attempt{stopAt: 6})))
	must(r.undo(attempt{}))
	require.Equal(t, must(lost.read()), must(r.read()))
	r.requireIntact()
}

func TestFinishedUndoIsNotRepeated(t *testing.T) {
	r := start(t, true)
	r.mark()
	r.set("wrong", "a")

	// The process dies before it has cleared its journal.
	j := must(Open(r.ctx, r.Cluster, r.o))
	must(j.Preview(r.ctx, func(Action, []byte) {}))
	require.NoError(t, j.record(r.ctx))
	must(j.applyEtcd(r.ctx, nil))
	j.Close(r.ctx)

	r.set("later", "a")
	must(r.undo(attempt{}))
	require.Equal(t, map[string]string{"a": "later"}, must(r.read()))
}

func TestCompactionAfterThePreviewChangesNothing(t *testing.T) {
	r := start(t, true)
	r.mark()
	r.set("wrong", "a")

	_, err := r.undo(attempt{afterPreview: func() {
		r.set("later", "a", "b", "c")
		compacted := r.store.Head().Revision
		must(r.store.Compact(r.ctx, &pb.CompactionRequest{Revision: compacted}))

		end := binary.BigEndian.AppendUint64([]byte{etcdrow.Journal}, uint64(compacted-1))
		wait.Until(t, "the entries are trimmed", func() bool { return must(r.IsEmpty(r.ctx, end[:1], end)) })
	}})
	require.ErrorContains(t, err, "the revisions since the preview are compacted")
	require.Equal(t, "later", must(r.read())["a"])
}

// The locks of the fold must not bring the replaced values back.
func TestUndoAfterAnInterruptedFoldOfCompressedValues(t *testing.T) {
	r := start(t, true)
	long := func(text string) string { return strings.Repeat(text, etcdrow.LongValue) }
	r.servers.SplitTxn(append(must(r.KV.Keyspace(r.ctx)).TxnPrefix, cutfold.Bound...))
	r.set(long("plain"), "a", "z")
	r.store.Close()
	r.mark()

	var cut cutfold.Cut
	kv := client.New(client.Scheduler(r.Scheduler), client.Options{Keyspace: "app", Protocol: client.TwoPhases, DialOptions: cut.DialOptions()})
	r.store = etcdstore.Open(etcdstore.Options{Client: kv, MayCompress: func() bool { return true }})
	r.set(long("mistake"), "a", "n", "z")
	wait.Until(t, "the fold is interrupted", cut.Happened)
	kv.Close()
	r.store.Close()
	mistaken := must(r.Now(r.ctx))

	r.store = etcdstore.Open(etcdstore.Options{Client: r.KV})
	defer r.store.Close()
	must(r.undo(attempt{}))
	require.Equal(t, map[string]string{"a": long("plain"), "z": long("plain")}, must(r.read()))
	r.requireIntact()

	r.markAt(mistaken)
	must(r.undo(attempt{}))
	require.Equal(t, map[string]string{"a": long("mistake"), "n": long("mistake"), "z": long("mistake")}, must(r.read()))
	r.requireIntact()
}
