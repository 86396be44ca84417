package embedded

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// Keyspace returns a new client of a keyspace, and creates that keyspace unless it exists. The caller
// must close the client. A cluster without data becomes transactional.
//
// With a prefix, it is a prefix keyspace. Otherwise it is a transactional keyspace of API V2, and the
// first of these permanently takes the keys that begin with "r\x00" and "x\x00" from clients without
// a keyspace. An existing keyspace keeps its kind.
func (c *Cluster) Keyspace(ctx context.Context, name string, prefix []byte) (*client.Client, error) {
	if name == "" {
		return nil, errors.New("the name of the keyspace is empty")
	}
	if err := c.ensureKeyspace(ctx, name, prefix); err != nil {
		return nil, err
	}
	return client.Dial(ctx, c.Endpoints(), nil, client.Options{Keyspace: name, Logger: c.options.Logger})
}

func (c *Cluster) ensureKeyspace(ctx context.Context, name string, prefix []byte) error {
	if err := c.readOnce(ctx); err != nil { // a new cluster has no region yet
		return err
	}

	s, err := scheduler.New(ctx, c.Endpoints(), scheduler.Options{})
	if err != nil {
		return err
	}
	defer s.Close()
	web := network.HTTPClient(nil)
	defer web.CloseIdleConnections()
	leader, err := admin.Dial(ctx, s.FindLeader, web, false)
	if err != nil {
		return err
	}

	api := keyspaceadmin.New(leader)
	_, _, err = api.Create(ctx, keyspaceadmin.CreateRequest{Name: name, Prefix: prefix})
	if err == nil {
		return nil
	}

	// A scheduler that loses its leadership, as on a busy machine, finishes the creation afterwards.
	k, _, missing := api.Show(ctx, name)
	for isUnfinished(k, missing) && env.Real().Sleep(ctx, 10*time.Millisecond) == nil {
		k, _, missing = api.Show(ctx, name)
	}

	switch {
	case missing == nil && k.State == keyspaceadmin.Creating && k.WaitsFor != "":
		return fmt.Errorf("keyspace %q is not ready, because %s: %w", name, k.WaitsFor, cmp.Or(ctx.Err(), err))
	case missing != nil || k.State != keyspaceadmin.Enabled:
		return err
	case !bytes.Equal(k.Prefix, prefix):
		return fmt.Errorf("keyspace %q exists with the prefix %q, not %q", name, []byte(k.Prefix), prefix)
	}
	return nil
}

// isUnfinished reports whether a keyspace is being created, or the scheduler cannot tell yet.
func isUnfinished(k *keyspaceadmin.Keyspace, err error) bool {
	if err != nil {
		entry, _ := errcode.Of(err)
		return entry.Code == errcode.Unavailable
	}
	return k.State == keyspaceadmin.Creating
}
