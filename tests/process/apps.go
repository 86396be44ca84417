package process

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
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
}

// AddApp runs `flotilla app add`. With the flag --etcd, the gateways serve the application's
// Endpoints after their next start.
func (p *Production) AddApp(ctx context.Context, name string, flags ...string) (_ *App, err error) {
	if _, err := p.Run(ctx, append([]string{"app", "add", name}, flags...)...); err != nil {
		return nil, err
	}

	app := &App{Name: name, Dir: p.Path(name), Certificate: p.Certificate(name)}
	if app.TLS, err = app.Certificate.HTTPClientConfig(); err != nil {
		return nil, err
	}

	for _, host := range p.Hosts {
		config, err := os.ReadFile(p.Path(host, "gateway.toml"))
		if err != nil {
			return nil, err
		}
		if match := app.listenLine().FindSubmatch(config); match != nil {
			app.Endpoints = append(app.Endpoints, "https://"+string(match[1]))
		}
	}
	return app, nil
}

// listenLine matches the line of a gateway.toml that has the application's address.
func (a *App) listenLine() *regexp.Regexp {
	return regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(a.Name) + ` = "(.*)"\n`)
}

// AddEtcdApp adds an application of etcd's API, restarts the gateways and waits until they serve it.
func (p *Production) AddEtcdApp(ctx context.Context, name string) (*App, error) {
	app, err := p.AddApp(ctx, name, "--etcd")
	if err != nil {
		return nil, err
	}
	if err := p.RestartGateways(ctx); err != nil {
		return nil, err
	}
	return app, p.WaitEtcd(ctx, app)
}

// ReassignEtcdPort edits the gateways' files, so that after their next start an application's
// Endpoints serve another keyspace. Without a keyspace, it frees the port.
func (p *Production) ReassignEtcdPort(app *App, keyspace string) error {
	var line []byte
	if keyspace != "" {
		line = []byte(keyspace + " = \"$1\"\n")
	}

	for _, host := range p.Hosts {
		file := p.Path(host, "gateway.toml")
		config, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		if err := os.WriteFile(file, app.listenLine().ReplaceAll(config, line), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// RestartGateways stops each gateway in order and starts it again. It waits until all are ready.
func (p *Production) RestartGateways(ctx context.Context) error {
	for _, g := range p.Gateways {
		if err := errors.Join(g.Stop(time.Minute), g.Restart()); err != nil {
			return err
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
