package keyspaces

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// EtcdRequest describes an etcd keyspace. Gateways serve it only after InitializeEtcd, an
// import or a restore.
func EtcdRequest(name string, quota keyspaceadmin.Quota) keyspaceadmin.CreateRequest {
	return keyspaceadmin.CreateRequest{
		Name: name, Kind: string(kind.Transactional), Quota: quota,
		Config: map[string]string{keyspace.ConfigAPI: keyspace.APIEtcd},
	}
}

// minEtcdRequests is the lowest quota that leaves room for the gateways' own requests.
const minEtcdRequests = 1000

var errEtcdStarved = command.Usage(fmt.Errorf("an etcd keyspace needs --requests of at least %d, "+
	"or 0 for no limit, because the gateways' own requests count too", minEtcdRequests))

func starvesEtcd(quota keyspaceadmin.Quota) bool {
	return quota.Requests > 0 && quota.Requests < minEtcdRequests
}

// InitializeEtcd writes the first rows of an etcd keyspace, unless it has them. In a standby or
// a demoted cluster, it fails with command.ErrNotServing.
func InitializeEtcd(ctx context.Context, cluster *command.Cluster, name string) error {
	return inEtcd(ctx, cluster, name, func(pd *scheduler.Client, c *client.Client) error {
		if err := command.CheckServing(ctx, pd); err != nil {
			return err
		}
		if err := etcdstore.Create(ctx, c); err != nil {
			return fmt.Errorf("initialize keyspace %s: %w", name, err)
		}
		return nil
	})
}

// CreateForImport creates the keyspace that the flags name. It does not initialize it, so no client
// sees it empty. It warns and asks like flotilla keyspace create.
func CreateForImport(con *command.Console, f command.Flags) error {
	p, req := &commands{con: con, Flags: f}, EtcdRequest(f.Keyspace, keyspaceadmin.Quota{})
	p.Timeout = min(p.Timeout, changeTimeout)
	if err := p.WithScheduler(command.CheckServing); err != nil {
		return err
	}
	if err := p.confirmCreation(req); err != nil {
		return err
	}

	return p.WithAPI(func(ctx context.Context, api *admin.Client) error {
		if _, _, err := keyspaceadmin.New(api).Create(ctx, req); err != nil {
			return fmt.Errorf("create keyspace %s: %w", req.Name, explain(err))
		}

		con.Notef("created keyspace %s without grants or a quota", req.Name)
		return nil
	})
}

// CheckCreateForImport returns the error with which CreateForImport would most likely fail.
func CheckCreateForImport(f command.Flags) error {
	if err := keyspace.CheckName(f.Keyspace); err != nil {
		return command.Usage(err)
	}

	f.Timeout = min(f.Timeout, changeTimeout)
	return f.WithAPI(func(ctx context.Context, api *admin.Client) error {
		if _, _, err := accessadmin.New(api).Show(ctx); err != nil { // only administrators may ask
			return fmt.Errorf("keyspace %s is missing, and an administrator must create it: %w", f.Keyspace, err)
		}

		list, _, err := keyspaceadmin.New(api).List(ctx)
		if err == nil && kind.Kind(list.Kind) == kind.Raw {
			return command.NotMet("the cluster holds raw keys, and an etcd keyspace needs a transactional cluster")
		}
		return err
	})
}

// inEtcd calls do with a client of a keyspace, which must be one of etcd's API. An administrator
// can use the client even if the keyspace is disabled or full.
func inEtcd(
	ctx context.Context, cluster *command.Cluster, name string, do func(*scheduler.Client, *client.Client) error,
) error {
	cluster = cluster.AllowingEtcd()
	cluster.Keyspace = name

	return cluster.Connect(ctx, client.Options{AllKeyspaces: true}, func(pd *scheduler.Client, c *client.Client) error {
		k, err := c.Keyspace(ctx)
		if err != nil {
			return err
		}
		if !k.Etcd {
			return command.NotForEtcd(name)
		}
		return do(pd, c)
	})
}

// withEtcd is like inEtcd with its own time-out, so that the time for a user's answer does not count.
func (p *commands) withEtcd(name string, do func(context.Context, *scheduler.Client, *client.Client) error) error {
	return command.Interruptible(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, p.Timeout)
		defer cancel()
		return inEtcd(ctx, &p.Cluster, name, func(pd *scheduler.Client, c *client.Client) error { return do(ctx, pd, c) })
	})
}

// createEtcd accepts a keyspace that matches the request, because an earlier run may have ended
// between the two steps.
func (p *commands) createEtcd(req keyspaceadmin.CreateRequest) error {
	// Otherwise a demoted cluster would be left with a keyspace that it cannot initialize.
	if err := p.WithScheduler(command.CheckServing); err != nil {
		return err
	}

	var existed bool
	create := func(api *keyspaceadmin.Client, ctx context.Context) (*keyspaceadmin.Keyspace, json.RawMessage, error) {
		k, raw, err := api.Show(ctx, req.Name)
		existed = err == nil && k.Etcd() && k.State == keyspaceadmin.Enabled &&
			(req.Quota == k.Quota || req.Quota == keyspaceadmin.Quota{})
		if !existed {
			k, raw, err = api.Create(ctx, req)
		}

		if err == nil {
			err = InitializeEtcd(ctx, &p.Cluster, req.Name)
		}
		if err != nil && ctx.Err() != nil {
			p.con.Notef("keyspace %s is not ready yet; the same command completes it", req.Name)
		}
		return k, raw, err
	}

	return p.send(create, func(k *keyspaceadmin.Keyspace) {
		if existed {
			p.con.Printf("keyspace %s exists already (id %d, %s), and keeps its keys\n", k.Name, k.ID, keysOf(k))
		} else {
			p.printCreated(k)
		}
		p.con.Printf("To serve it, run flotilla gateway --etcd %s=HOST:PORT, or flotilla app add NAME --keyspace %[1]s.\n", k.Name)
	})
}
