package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	applicationRegions = 48
	applicationUser    = "application"
)

var applicationValue = make([]byte, 128)

// sharedCluster is a cluster for applications.
type sharedCluster struct {
	*process.Cluster
	user *security.TLS // an unprivileged certificate; nil without TLS
}

// application is a client whose keys are written and spread over the stores.
type application struct {
	cluster *process.Cluster
	kv      *client.Client
	raw     bool
}

func (t *trial) close() (err error) {
	for _, end := range slices.Backward(t.closers) {
		err = errors.Join(err, end())
	}
	return err
}

// start starts a scheduler and three stores.
func (t *trial) start(ctx context.Context, withTLS bool) (c sharedCluster, _ error) {
	dir, err := os.MkdirTemp("", "flotilla-figures-")
	if err != nil {
		return c, err
	}
	t.closers = append(t.closers, func() error { return os.RemoveAll(dir) })
	o := process.ClusterOptions{Binary: t.binary, Dir: dir, Stores: 3, Engine: t.engine, Still: true}
	if withTLS {
		certificates := authority.Dir(filepath.Join(dir, "certificates"))
		if o.Certificates, err = process.NewCertificates(certificates); err != nil {
			return c, err
		}
		if err := certificates.Add(applicationUser, authority.Client, nil, 24*time.Hour); err != nil {
			return c, err
		}
		c.user = new(certificates.Config(applicationUser))
	}
	if c.Cluster, err = process.StartCluster(ctx, o); err == nil {
		t.closers = append(t.closers, c.Kill)
	}
	return c, err
}

func (t *trial) dial(ctx context.Context, c sharedCluster, o client.Options) (*client.Client, error) {
	kv, err := client.Dial(ctx, c.Endpoints(), c.user, o)
	if err == nil {
		t.closers = append(t.closers, func() error { kv.Close(); return nil })
	}
	return kv, err
}

// install adds an application in a new keyspace, or one of API V1 if the name is empty.
func (t *trial) install(ctx context.Context, c sharedCluster, name string, raw bool) (_ *application, err error) {
	var prefix []byte
	if name != "" {
		if prefix, err = c.create(ctx, name, raw); err != nil {
			return nil, err
		}
	}
	a := &application{cluster: c.Cluster, raw: raw}
	if a.kv, err = t.dial(ctx, c, client.Options{RawOnly: true, Keyspace: name}); err != nil {
		return nil, err
	}
	if err := a.fill(ctx); err != nil {
		return nil, err
	}
	var bounds []string
	for i := 1; i < applicationRegions; i++ {
		bound := slices.Concat(prefix, readKey(i, applicationRegions))
		if name != "" || !raw {
			bound = mvcc.EncodeKey(bound)
		}
		bounds = append(bounds, fmt.Sprintf("%x", bound))
	}
	before, _, err := c.Admin().Regions(ctx, nil, 1)
	if err != nil {
		return nil, err
	}
	if _, _, err := c.Admin().SplitRegions(ctx, bounds); err != nil {
		return nil, err
	}
	return a, c.SpreadLeaders(ctx, before.Count+len(bounds))
}

// create creates a keyspace that the user may write, and returns the prefix of its keys.
func (c sharedCluster) create(ctx context.Context, name string, raw bool) ([]byte, error) {
	request := keyspaceadmin.CreateRequest{Name: name}
	if raw {
		request.Kind = "raw"
	}
	k, _, err := keyspaceadmin.New(c.Admin()).Create(ctx, request)
	if err != nil {
		return nil, err
	}
	if c.user != nil {
		grant := accessadmin.Grant{User: applicationUser, Right: accessadmin.Write, Keyspace: name}
		_, _, err = accessadmin.New(c.Admin()).Grant(ctx, accessadmin.Request{Grants: []accessadmin.Grant{grant}})
	}
	if raw {
		return keyspace.Raw.Prefix(k.ID), err
	}
	return keyspace.Txn.Prefix(k.ID), err
}

func (a *application) fill(ctx context.Context) (err error) {
	pairs := make([]client.Pair, 1000)
	for first := 0; first < readKeys && err == nil; first += len(pairs) {
		for i := range pairs {
			pairs[i] = client.Pair{Key: readKey(first+i, readKeys), Value: applicationValue}
		}
		if a.raw {
			err = a.kv.BatchPut(ctx, pairs, 0)
			continue
		}
		err = a.kv.Update(ctx, func(tx *client.Tx) (err error) {
			for _, p := range pairs {
				err = errors.Join(err, tx.Put(p.Key, p.Value))
			}
			return err
		})
	}
	return err
}

// keyOf returns a random key of a caller. Callers share no keys, so transactions do not conflict.
func keyOf(caller int) []byte {
	return readKey(rand.IntN(readKeys/costClients)*costClients+caller%costClients, readKeys)
}

func (a *application) put(ctx context.Context, caller int) error {
	if a.raw {
		return a.kv.Put(ctx, keyOf(caller), applicationValue)
	}
	return a.kv.Update(ctx, func(tx *client.Tx) error { return tx.Put(keyOf(caller), applicationValue) })
}

func (a *application) get(ctx context.Context, caller int) error {
	present := func(_ []byte, found bool, err error) error {
		if err == nil && !found {
			return errors.New("a key is missing")
		}
		return err
	}
	if a.raw {
		return present(a.kv.Get(ctx, keyOf(caller)))
	}
	return a.kv.View(ctx, func(tx *client.Tx) error { return present(tx.Get(ctx, keyOf(caller))) })
}
