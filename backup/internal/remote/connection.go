package remote

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security"
)

// Connection holds the clients of a cluster.
type Connection struct {
	bulk.Cluster
	Kind      kind.Kind
	HTTP      *http.Client
	NewClient func(allKeyspaces bool) *client.Client

	endpoints   []string
	secure      bool
	credentials grpc.DialOption
}

// Connect reaches the scheduler within a timeout.
func Connect(ctx context.Context, endpoints []string, tls *security.TLS, timeout time.Duration) (*Connection, error) {
	credentials, err := tls.Credentials(nil)
	if err != nil {
		return nil, err
	}
	config, err := tls.HTTPClientConfig()
	if err != nil {
		return nil, err
	}
	dialling, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s, err := scheduler.New(dialling, endpoints, scheduler.Options{TLS: tls, FailFast: true})
	if err != nil {
		return nil, err
	}
	described, err := s.GetClusterConfig(dialling)
	if err != nil {
		s.Close()
		return nil, err
	}
	conn := &Connection{Kind: kind.Kind(extpb.Cluster(described).Kind()), HTTP: network.HTTPClient(config)}
	conn.endpoints, conn.secure = endpoints, config != nil
	conn.credentials = grpc.WithTransportCredentials(credentials)
	conn.NewClient = func(allKeyspaces bool) *client.Client {
		return client.New(client.Scheduler(s), client.Options{
			ClusterID: s.ClusterID(), AllKeyspaces: allKeyspaces, DialOptions: []grpc.DialOption{conn.credentials},
			RawOnly: true,
		})
	}
	conn.Cluster = bulk.Cluster{Scheduler: s, Transactional: conn.Kind == kind.Transactional, KV: conn.NewClient(true)}
	return conn, nil
}

// InKeyspace calls do with a client of one keyspace, which may be disabled or full.
func (c *Connection) InKeyspace(name string, do func(*client.Client) error) error {
	kv := client.New(client.Scheduler(c.Scheduler), client.Options{
		ClusterID: c.Scheduler.ClusterID(), Keyspace: name, AllKeyspaces: true, NoWatch: true,
		DialOptions: []grpc.DialOption{c.credentials},
	})
	defer kv.Close()
	return do(kv)
}

// Close closes the clients.
func (c *Connection) Close() {
	c.KV.Close()
	c.Scheduler.Close()
	c.HTTP.CloseIdleConnections()
}

// Keys returns the clients for one kind of keys. The keyspaces of a transactional cluster have both.
func (c *Connection) Keys(transactional bool) bulk.Cluster {
	return bulk.Cluster{Scheduler: c.Scheduler, KV: c.KV, Transactional: transactional}
}

// HasTLS reports whether the cluster's users have certificates.
func (c *Connection) HasTLS() bool { return c.secure }

// AreEmpty reports whether none of the areas has a key.
func (c *Connection) AreEmpty(ctx context.Context, all []area.Area) (bool, error) {
	for _, a := range all {
		if empty, err := c.Keys(a.Transactional).IsEmpty(ctx, a.Start, a.End); !empty {
			return false, err
		}
	}
	return true, nil
}

// ReadCatalog returns the present keyspaces and rights.
func (c *Connection) ReadCatalog(ctx context.Context) (catalog *keyspace.Catalog, err error) {
	if err := bulk.Retry(ctx, func() error {
		catalog, err = c.Scheduler.Catalog(ctx)
		return err
	}); err != nil {
		return nil, fmt.Errorf("list the keyspaces: %w", err)
	}
	catalog.Standby.Unchecked, catalog.Standby.Unused = false, false // a backup would keep these passing states until the next revision
	return catalog, nil
}

// WithAPI calls do with the HTTP API of the leading scheduler, and again if the leader changes.
func (c *Connection) WithAPI(ctx context.Context, do func(context.Context, *admin.Client) error) error {
	return bulk.Retry(ctx, func() error {
		ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
		defer cancel()
		api, err := admin.Dial(ctx, c.Scheduler.FindLeader, c.HTTP, c.HasTLS())
		if err != nil {
			return err
		}
		err = do(ctx, api)
		if rejected := new(admin.Error); errors.As(err, new(*url.Error)) || errors.As(err, &rejected) && rejected.StatusCode == http.StatusServiceUnavailable {
			return &scheduler.Unavailable{Endpoints: c.endpoints, Cause: err}
		}
		return err
	})
}

// StoredSettings returns the settings that were changed while the cluster ran. The cluster's name is
// left out, because a restored copy must not look like the original.
func (c *Connection) StoredSettings(ctx context.Context) (stored map[string]json.RawMessage, err error) {
	var list []admin.Setting
	err = c.WithAPI(ctx, func(ctx context.Context, api *admin.Client) (err error) {
		list, _, err = api.Settings(ctx)
		return err
	})
	stored = make(map[string]json.RawMessage)
	for _, s := range list {
		if s.Changed && s.Key != clusterconfig.ClusterName.Name {
			stored[s.Key], _ = json.Marshal(s.Value) // it was decoded from JSON
		}
	}
	return stored, err
}

// ApplySettings stores a result of StoredSettings.
func (c *Connection) ApplySettings(ctx context.Context, stored map[string]json.RawMessage) error {
	values := make(map[string]any)
	for key, value := range stored {
		values[key] = value
	}
	return c.WithAPI(ctx, func(ctx context.Context, api *admin.Client) error {
		_, err := api.ChangeSettings(ctx, values)
		return err
	})
}
