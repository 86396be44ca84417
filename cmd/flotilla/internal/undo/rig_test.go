package undo

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/keyspaces"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/testcluster"
)

// rig has one keyspace, and the options of its next undo.
type rig struct {
	bulk.Cluster
	t       *testing.T
	ctx     context.Context
	servers *testcluster.Cluster
	store   *etcdstore.Store // nil unless the keyspace is for etcd's API
	o       Options
}

func must[T any](result T, err error) T {
	if err != nil {
		panic(err)
	}
	return result
}

func errorOf[T any](_ T, err error) error { return err }

func start(t *testing.T, etcd bool, options ...testcluster.Option) *rig {
	t.Parallel()
	return newRig(t, etcd, options...)
}

func newRig(t *testing.T, etcd bool, options ...testcluster.Option) *rig {
	r := &rig{t: t, ctx: t.Context(), servers: testcluster.Start(t, append(options, testcluster.Stores(1))...)}
	r.o.Options = backup.Options{StateDir: t.TempDir(), Progress: func(backup.Progress) {}, Notify: func(string) {}}
	r.Scheduler = must(scheduler.New(r.ctx, []string{r.servers.Endpoint()}, scheduler.Options{}))
	t.Cleanup(r.Scheduler.Close)

	if etcd {
		api := keyspaceadmin.New(admin.NewClient("http://"+r.servers.Endpoint(), http.DefaultClient.Do))
		_, _, err := api.Create(r.ctx, keyspaces.EtcdRequest("app", keyspaceadmin.Quota{}))
		require.NoError(t, err)
	}
	r.KV, r.Transactional = r.servers.Keyspace("app"), true

	if etcd {
		require.NoError(t, etcdstore.Create(r.ctx, r.KV))
		r.store = etcdstore.Open(etcdstore.Options{Client: r.KV, CacheBytes: 1 << 20})
		t.Cleanup(r.store.Close)
	}
	return r
}

// absent is the value of a key that does not exist.
const absent = "absent"

func (r *rig) write(key, value string) error {
	switch {
	case r.store != nil && value == absent:
		return errorOf(r.store.DeleteRange(r.ctx, &pb.DeleteRangeRequest{Key: []byte(key)}))
	case r.store != nil:
		return errorOf(r.store.Put(r.ctx, &pb.PutRequest{Key: []byte(key), Value: []byte(value)}))
	case value == absent:
		return errorOf(r.KV.Txn().Delete(r.ctx, []byte(key)))
	}
	return errorOf(r.KV.Txn().Put(r.ctx, []byte(key), []byte(value)))
}

func (r *rig) set(value string, keys ...string) {
	for _, key := range keys {
		require.NoError(r.t, r.write(key, value))
	}
}

func (r *rig) read() (map[string]string, error) {
	all := make(map[string]string)
	if r.store != nil {
		response, err := r.store.Range(r.ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
		for _, kv := range response.GetKvs() {
			all[string(kv.Key)] = string(kv.Value)
		}
		return all, err
	}

	for row, err := range r.Rows(r.ctx, 0, nil, nil) {
		all[string(row.Key)] = string(must(row, err).Value)
	}
	return all, nil
}

// mark makes the present the moment of the next undo.
func (r *rig) mark() { r.markAt(must(r.Now(r.ctx))) }

func (r *rig) markAt(at client.Timestamp) { require.NoError(r.t, r.o.At.Set(fmt.Sprint(uint64(at)))) }

// backUp begins or extends a chain.
func (r *rig) backUp(url string, recipients ...string) {
	var o backup.ChainOptions
	o.StateDir, o.Recipients = r.o.StateDir, recipients
	must(backup.CreateIncremental(r.ctx, backup.Cluster{Endpoints: []string{r.servers.Endpoint()}}, url, o))
}

func (r *rig) demote() {
	must(backup.Demote(r.ctx, backup.Cluster{Endpoints: []string{r.servers.Endpoint()}}, backup.Options{}))
}

// attempt describes one run.
type attempt struct {
	afterPreview func()
	stopAt       int // the number of keys after which Apply is interrupted; 0 is never
}

func (r *rig) undo(a attempt) (kept []string, _ error) {
	ctx, interrupt := context.WithCancel(r.ctx)
	defer interrupt()

	j := must(Open(ctx, r.Cluster, r.o))
	defer j.Close(ctx)
	if _, err := j.Preview(ctx, func(Action, []byte) {}); err != nil {
		return nil, err
	}
	if a.afterPreview != nil {
		a.afterPreview()
	}

	j.batchKeys = 4
	j.o.Progress = func(backup.Progress) {
		a.stopAt--
		if a.stopAt == 0 {
			interrupt()
		}
	}
	_, err := j.Apply(ctx, func(key []byte) { kept = append(kept, string(key)) })
	return kept, err
}
