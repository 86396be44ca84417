package process

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/flotillakv/flotilla/security"
)

// App is what `flotilla app add` creates: a keyspace and a user of one name, and a client folder.
type App struct {
	Name        string
	Dir         string // the client folder
	Certificate *security.TLS
	TLS         *tls.Config // with that certificate
	Endpoints   []string    // the URLs of etcd's API, in the order of the hosts
	Token       string      // the secret, with --token
}

// AddApp runs `flotilla app add`.
func (p *Production) AddApp(ctx context.Context, name string, flags ...string) (*App, error) {
	out, err := p.Run(ctx, append([]string{"app", "add", name, "-o", "json"}, flags...)...)
	if err != nil {
		return nil, err
	}

	var added struct {
		Endpoints []string `json:"etcd_endpoints"`
		Token     string   `json:"token"`
	}
	if err := json.Unmarshal(out, &added); err != nil {
		return nil, fmt.Errorf("%w: %s", err, out)
	}

	app := &App{Name: name, Dir: p.Path(name), Certificate: p.Certificate(name), Endpoints: added.Endpoints, Token: added.Token}
	if app.TLS, err = app.Certificate.HTTPClientConfig(); err != nil {
		return nil, err
	}
	return app, nil
}

// AddEtcdApp adds an application of etcd's API, and waits until the gateways serve it.
func (p *Production) AddEtcdApp(ctx context.Context, name string) (*App, error) {
	app, err := p.AddApp(ctx, name, "--etcd")
	if err != nil {
		return nil, err
	}
	return app, p.WaitEtcd(ctx, app)
}

// RestartGateways stops the process of each gateway in order and starts it again. It waits until all are ready.
func (p *Production) RestartGateways(ctx context.Context) error {
	for _, g := range p.Gateways {
		if err := errors.Join(g.Stop(time.Minute), g.Restart()); err != nil {
			return err
		}
		for _, r := range g.together { // the next host must not stop before this one is back
			if err := r.WaitReady(ctx); err != nil {
				return err
			}
		}
	}
	return p.waitGateways(ctx)
}

// WaitEtcd waits until a linearizable read succeeds at each of the application's endpoints.
func (p *Production) WaitEtcd(ctx context.Context, app *App) error {
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: app.TLS.Clone()}}
	defer client.CloseIdleConnections()

	for i, g := range p.Gateways {
		err := g.wait(ctx, "an endpoint of etcd's API", func() error { return readEtcd(ctx, client, app.Endpoints[i]) })
		if err != nil {
			return err
		}
	}
	return nil
}

// Sequencer waits until exactly one of the gateways reports that it sequences a keyspace, and returns
// it. The gateways sample that metric once a second.
func Sequencer(ctx context.Context, keyspace string, gateways []*Gateway) (*Gateway, error) {
	var found []*Gateway
	err := Poll(ctx, 100*time.Millisecond, func() error {
		found = nil
		for _, g := range gateways {
			value, err := g.Metric(ctx, fmt.Sprintf("flotilla_gateway_etcd_sequencer{keyspace=%q}", keyspace))
			if err != nil {
				return fmt.Errorf("%s: %w", g.Name, err)
			}
			if value == 1 {
				found = append(found, g)
			}
		}

		if len(found) != 1 {
			return fmt.Errorf("%d gateways sequence the keyspace %s", len(found), keyspace)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return found[0], nil
}
