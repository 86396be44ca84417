package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	sizeApp       = "kube"
	backupJobName = "backup"
	etcdQuota     = 32 << 30

	// recoveryLimit is how long a cluster may take to serve again.
	recoveryLimit = 3 * time.Minute
)

// A sizeCluster is a production cluster or three members of etcd, with its client.
type sizeCluster struct {
	name       string
	dir        string
	supervisor *supervisor
	dataDirs   []string // of the stores or the members

	binary     string
	production *process.Production // nil for etcd; the supervisor owns its processes

	certificate *security.TLS
	endpoints   []string // of etcd's API; nil if the load uses Flotilla's own
	client      sizeClient

	contents *contents
	retries  atomic.Int64 // requests that have failed
	peakDisk atomic.Int64 // bytes of the fullest store
}

// startProductionAtSize starts an empty production cluster, with the default settings.
func startProductionAtSize(ctx context.Context, name string, o process.ProductionOptions) (*sizeCluster, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()

	p, err := process.StartProduction(ctx, o)
	if err != nil {
		return nil, err
	}

	c := &sizeCluster{name: name, dir: o.Dir, supervisor: newSupervisor(), binary: o.Binary, production: p}
	for _, r := range p.Roles() {
		if !runsStore(p.Cluster, r) || slices.Contains(p.Stores, r) {
			c.supervisor.adopt(r.Process)
		}
	}
	for _, host := range p.Hosts {
		c.dataDirs = append(c.dataDirs, p.Path(host, "data", "store"))
	}
	return c, nil
}

func startEtcdAtSize(ctx context.Context, dir string, cgroups [3]string) (*sizeCluster, error) {
	certificates, err := process.NewCertificates(authority.Dir(filepath.Join(dir, "certificates")))
	if err != nil {
		return nil, err
	}
	e, err := startEtcdWith(ctx, dir, etcdOptions{quota: etcdQuota, certificates: certificates, cgroups: cgroups})
	if err != nil {
		return nil, err
	}

	c := &sizeCluster{
		name: "etcd", dir: dir, supervisor: newSupervisor(), certificate: &certificates.Admin, endpoints: e.endpoints,
	}
	for _, member := range e.members {
		c.supervisor.adopt(member)
		c.dataDirs = append(c.dataDirs, filepath.Join(dir, member.Name))
	}
	etcdClients(e.clients).close()
	return c, nil
}

// addApp adds the application whose certificate the load has.
func (c *sizeCluster) addApp(ctx context.Context, native bool) error {
	var flags []string
	if !native {
		flags = []string{"--etcd"}
	}

	app, err := c.production.AddApp(ctx, sizeApp, flags...)
	if err == nil {
		c.certificate, c.endpoints = app.Certificate, app.Endpoints
	}
	return err
}

// startBackupJob starts the job that `flotilla init --backup` gives to the first host.
func (c *sizeCluster) startBackupJob() error {
	_, err := c.supervisor.start(c.command(backupJobName,
		"backup", "follow", c.chainDir(), "--compare", "--must-exist",
		"--client-dir", c.production.Path(c.production.Hosts[0], "backup"), "--state-dir", c.stateDir()))
	return err
}

func (c *sizeCluster) chainDir() string { return filepath.Join(c.dir, "backups") }

func (c *sizeCluster) stateDir() string { return filepath.Join(c.dir, "state") }

func (c *sizeCluster) command(name string, args ...string) process.Command {
	return process.Command{Name: name, Dir: c.dir, Path: c.binary, Args: args}
}

func (c *sizeCluster) servers() *process.Cluster { return c.production.Cluster }

// dialEtcd returns a client that sends its requests to the endpoints in turn.
func (c *sizeCluster) dialEtcd(endpoints ...string) (etcdSizeClient, error) {
	config, err := c.certificate.HTTPClientConfig()
	if err != nil {
		return etcdSizeClient{}, err
	}
	dialed, err := (&etcd{tls: config}).dial(endpoints...)
	return etcdSizeClient{dialed}, err
}

// dial is like dialEtcd for either API. Flotilla's own client finds the servers by itself.
func (c *sizeCluster) dial(ctx context.Context, endpoints ...string) (sizeClient, error) {
	if len(endpoints) > 0 {
		return c.dialEtcd(endpoints...)
	}
	dialed, err := client.DialDir(ctx, c.production.Path(sizeApp), client.Options{})
	return nativeSizeClient{dialed}, err
}

// awaitWrite waits until a write succeeds. Each attempt has a new client, because gRPC pauses ever
// longer between the attempts of one client to connect.
func (c *sizeCluster) awaitWrite(ctx context.Context, endpoints ...string) error {
	ctx, cancel := context.WithTimeout(ctx, recoveryLimit)
	defer cancel()

	return process.Poll(ctx, 100*time.Millisecond, func() error {
		attempt, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()

		dialed, err := c.dial(attempt, endpoints...)
		if err != nil {
			return err
		}
		defer dialed.close()

		_, err = dialed.putAll(attempt, []client.Pair{{Key: []byte("warm"), Value: []byte("up")}})
		return err
	})
}

// connect waits until every endpoint serves, and gives the load a new client of all endpoints.
func (c *sizeCluster) connect(ctx context.Context) error {
	for _, endpoint := range c.endpoints {
		if err := c.awaitWrite(ctx, endpoint); err != nil {
			return fmt.Errorf("%s accepts no write: %w", endpoint, err)
		}
	}
	if err := c.awaitWrite(ctx, c.endpoints...); err != nil {
		return fmt.Errorf("the cluster accepts no write: %w", err)
	}

	dialed, err := c.dial(ctx, c.endpoints...)
	if err != nil {
		return err
	}
	if c.client != nil {
		c.client.close()
	}
	c.client = dialed

	// Six requests open the connections to all three endpoints, so that no run pays for them.
	return forEach(6, 1, func(int) error {
		return c.retry(ctx, func(ctx context.Context) error { return dialed.get(ctx, "warm") })
	})
}

// retry repeats a request while the cluster recovers, and counts the failures.
func (c *sizeCluster) retry(ctx context.Context, request func(context.Context) error) error {
	for begin := time.Now(); ; {
		attempt, cancel := context.WithTimeout(ctx, requestLimit)
		err := request(attempt)
		cancel()
		if err == nil || errors.Is(err, errWrongData) || time.Since(begin) > recoveryLimit {
			return err
		}

		if c.retries.Add(1) == 1 {
			fmt.Fprintf(os.Stderr, "bench: a request to %s has failed, and is repeated: %v\n", c.name, err)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// close kills the servers and deletes their data. The logs stay.
func (c *sizeCluster) close() error {
	if c.client != nil {
		c.client.close()
	}
	err := c.supervisor.close()

	data := c.dataDirs
	if c.production != nil {
		data = []string{c.production.Path(), c.chainDir(), c.stateDir()}
	}
	for _, dir := range data {
		err = errors.Join(err, os.RemoveAll(dir))
	}
	return err
}
