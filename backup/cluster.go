package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/internal/bulk"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security"
)

// Cluster says how to reach a cluster.
type Cluster struct {
	Endpoints []string      // of the scheduler, as host:port
	TLS       *security.TLS // nil means plaintext

	// ConnectTimeout limits the first contact with the scheduler. The default is 10 seconds. Later, a
	// job waits for over a minute for a cluster that does not serve it.
	ConnectTimeout time.Duration
}

// connection holds the clients of a cluster.
type connection struct {
	bulk.Cluster
	kind   kind.Kind
	http   *http.Client
	scheme string
}

func (c Cluster) connect(ctx context.Context) (*connection, error) {
	tls := cmp.Or(c.TLS, new(security.TLS))
	credentials, err := tls.Credentials(nil)
	if err != nil {
		return nil, err
	}
	config, err := tls.HTTPClientConfig()
	if err != nil {
		return nil, err
	}
	dialling, cancel := context.WithTimeout(ctx, cmp.Or(c.ConnectTimeout, 10*time.Second))
	defer cancel()
	s, err := scheduler.New(dialling, c.Endpoints, scheduler.Options{TLS: tls, FailFast: true})
	if err != nil {
		return nil, err
	}
	described, err := s.GetClusterConfig(dialling)
	if err != nil {
		s.Close()
		return nil, err
	}
	conn := &connection{kind: kind.Of(described.XXX_unrecognized), http: network.HTTPClient(config), scheme: "http"}
	if config != nil {
		conn.scheme = "https"
	}
	conn.Cluster = bulk.Cluster{Scheduler: s, Transactional: conn.kind == kind.Transactional, KV: client.New(client.Scheduler(s), client.Options{
		ClusterID: s.ClusterID(), AllKeyspaces: true, DialOptions: []grpc.DialOption{grpc.WithTransportCredentials(credentials)},
	})}
	return conn, nil
}

func (c *connection) close() {
	c.KV.Close()
	c.Scheduler.Close()
	c.http.CloseIdleConnections()
}

// keys returns the clients for one kind of keys. The keyspaces of a transactional cluster have both.
func (c *connection) keys(transactional bool) bulk.Cluster {
	return bulk.Cluster{Scheduler: c.Scheduler, KV: c.KV, Transactional: transactional}
}

func (c *connection) isEmpty(ctx context.Context, all []area.Area) (bool, error) {
	for _, a := range all {
		if empty, err := c.keys(a.Transactional).IsEmpty(ctx, a.Start, a.End); !empty {
			return false, err
		}
	}
	return true, nil
}

func (c *connection) catalog(ctx context.Context) (catalog *keyspace.Catalog, err error) {
	if err := bulk.Retry(ctx, func() error {
		catalog, err = c.Scheduler.Catalog(ctx)
		return err
	}); err != nil {
		return nil, fmt.Errorf("list the keyspaces: %w", err)
	}
	return catalog, nil
}

// withAPI calls do with the HTTP API of the leading scheduler, and again if the leader changes.
func (c *connection) withAPI(ctx context.Context, do func(context.Context, *admin.Client) error) error {
	return bulk.Retry(ctx, func() error {
		ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
		defer cancel()
		if _, err := c.Scheduler.IsBootstrapped(ctx); err != nil { // finds the new leader after a change
			return err
		}
		addr, err := c.Scheduler.LeaderAddr(ctx)
		if err != nil {
			return err
		}
		err = do(ctx, admin.NewClient(c.scheme+"://"+addr, c.http.Do))
		if rejected := new(admin.Error); errors.As(err, new(*url.Error)) || errors.As(err, &rejected) && rejected.StatusCode == http.StatusServiceUnavailable {
			return &scheduler.Unavailable{Endpoints: []string{addr}, Cause: err}
		}
		return err
	})
}

// storedSettings returns the settings that were changed while the cluster ran.
func (c *connection) storedSettings(ctx context.Context) (stored map[string]json.RawMessage, err error) {
	var list []admin.Setting
	err = c.withAPI(ctx, func(ctx context.Context, api *admin.Client) (err error) {
		list, _, err = api.Settings(ctx)
		return err
	})
	if errors.As(err, new(*admin.NoRoute)) { // the scheduler's release stores no settings
		return nil, nil
	}
	stored = make(map[string]json.RawMessage)
	for _, s := range list {
		if s.Changed {
			stored[s.Key], _ = json.Marshal(s.Value) // it was decoded from JSON
		}
	}
	return stored, err
}

func (c *connection) applySettings(ctx context.Context, stored map[string]json.RawMessage) error {
	values := make(map[string]any)
	for key, value := range stored {
		values[key] = value
	}
	return c.withAPI(ctx, func(ctx context.Context, api *admin.Client) error {
		_, err := api.ChangeSettings(ctx, values)
		return err
	})
}
