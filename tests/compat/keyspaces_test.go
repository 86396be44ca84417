package compat

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/process"
)

// user is the name of the certificate with which the clients use keyspaces.
const user = "application"

// withKeyspaces lists the modules whose client has API V2.
var withKeyspaces = []string{"cgv207", "cgv208"}

func keyspaceJob(module, test string, env ...string) job {
	return job{module: module, packages: ".", flags: []string{"-v", "-tags=keyspaces," + module, "-run=^" + test + "$"}, env: env}
}

// TestKeyspaces runs two raw and two transactional applications of API V2 beside one of V1.
func TestKeyspaces(t *testing.T) {
	eachModule(t, withKeyspaces, func(t *testing.T, module string) {
		dir := authority.Dir(t.TempDir())
		certificates, err := process.NewCertificates(dir)
		require.NoError(t, err)
		require.NoError(t, dir.Add(user, authority.Client, nil, time.Hour))
		c := startWithTLS(t, certificates, "FLOTILLA_GC_RUN_INTERVAL=300ms", "FLOTILLA_GC_POLL_INTERVAL=200ms",
			"FLOTILLA_RAFTSTORE_PD_HEARTBEAT_TICK_INTERVAL=500ms", "FLOTILLA_RAFTSTORE_SPLIT_REGION_CHECK_TICK_INTERVAL=300ms")
		door := httptest.NewServer(&operator{c})
		defer door.Close()
		keyspaceJob(module, "TestTxnKeyspaces",
			"FLOTILLA_OPERATOR="+door.URL, "FLOTILLA_CERTIFICATE="+filepath.Dir(dir.Config(user).CertPath)).runOnCluster(t, c)
	})
}

// TestTransactionsInAKeyspace makes every transactional call with API V2, on an undecided cluster.
func TestTransactionsInAKeyspace(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED: `make compat` without -short runs this")
	}
	eachModule(t, withKeyspaces, func(t *testing.T, module string) {
		keyspaceJob(module, "TestTxnClientInAKeyspace", fmt.Sprint("FLOTILLA_ONE_ROUND=", module == "cgv208")).runOnDev(t)
	})
}

// TestDefaultKeyspace lets client-rust's examples and client-java make the first write of a cluster.
func TestDefaultKeyspace(t *testing.T) {
	requireBinary(t)
	t.Parallel()
	for _, first := range []string{"RawFirst", "TransactionsFirst", "JavaFirst"} {
		t.Run(first, job{module: "surrealdb", flags: []string{"-v", "-run=^TestDefaultKeyspace" + first + "$"}}.runOnDev)
	}
}

// TestKeyspacesOfPD manages a keyspace with PD's clients. The cluster of TestSurfaceOfPD is raw.
func TestKeyspacesOfPD(t *testing.T) {
	requireBinary(t)
	t.Parallel()
	job{module: "pd20260805", flags: []string{"-run=^TestSurfaceOfKeyspaces$"}}.runOnDev(t)
}

// doInKeyspace does what an administrator does for the applications of TestKeyspaces.
func (o *operator) doInKeyspace(ctx context.Context, r *http.Request) (err error) {
	keyspaces, access, name := keyspaceadmin.New(o.Admin()), accessadmin.New(o.Admin()), r.PostFormValue("keyspace")
	rights := accessadmin.Request{Grants: []accessadmin.Grant{{User: user, Keyspace: name, Right: r.PostFormValue("right")}}}
	switch r.URL.Path {
	case "/create":
		req := keyspaceadmin.CreateRequest{Name: name, Prefix: []byte(r.PostFormValue("prefix")), Kind: r.PostFormValue("kind")}
		if len(req.Prefix) == 0 && req.Kind == "" { // the suites use raw and transactional clients in one keyspace
			req.Kind = keyspaceadmin.BothKinds
		}
		_, _, err = keyspaces.Create(ctx, req)
	case "/disable":
		_, _, err = keyspaces.Disable(ctx, name)
	case "/enable":
		_, _, err = keyspaces.Enable(ctx, name)
	case "/limit":
		_, _, err = keyspaces.SetQuota(ctx, name, keyspaceadmin.QuotaRequest{Bytes: new(uint64(1))})
	case "/grant":
		_, _, err = access.Grant(ctx, rights)
	case "/revoke":
		_, _, err = access.Revoke(ctx, rights)
	case "/enforce":
		err = process.Poll(ctx, 50*time.Millisecond, func() error { _, _, err := access.Enable(ctx); return err })
	case "/confirm":
		err = process.Poll(ctx, 20*time.Millisecond, func() error {
			list, _, err := keyspaces.List(ctx)
			if err == nil && len(list.Unconfirmed) > 0 {
				err = fmt.Errorf("stores %v have not confirmed the catalog", list.Unconfirmed)
			}
			return err
		})
	case "/collect":
		_, _, err = o.Admin().RunGC(ctx)
	case "/shorten-life":
		err = o.restartScheduler(ctx, "--set=gc.life-time=100ms")
	case "/await-collection":
		err = o.awaitCollection(ctx, name, r.PostFormValue("key"))
	default:
		err = fmt.Errorf("%s is unknown", r.URL.Path)
	}
	return err
}

func (o *operator) restartScheduler(ctx context.Context, argument string) error {
	if err := o.Scheduler.Stop(30 * time.Second); err != nil {
		return err
	}
	o.Scheduler.Args = append(o.Scheduler.Args, argument)
	if err := o.Scheduler.Restart(); err != nil {
		return err
	}
	return o.Scheduler.WaitReady(ctx)
}

// awaitCollection waits until a key has exactly one version.
func (o *operator) awaitCollection(ctx context.Context, keyspace, key string) error {
	kv, err := client.Dial(ctx, o.Endpoints(), o.TLS, client.Options{Keyspace: keyspace})
	if err != nil {
		return err
	}
	defer kv.Close()
	return process.Poll(ctx, 50*time.Millisecond, func() error {
		history, err := kv.History(ctx, []byte(key))
		if err == nil && len(history.Records) != 1 {
			err = fmt.Errorf("%s has %d versions of %q", keyspace, len(history.Records), key)
		}
		return err
	})
}
