package setup

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

const (
	// gatewayWait is longer than a gateway needs to report to a new leader of the schedulers.
	gatewayWait  = 6 * time.Second
	gatewayPause = 100 * time.Millisecond
)

// preparePort keeps a new keyspace from inheriting a port, at which the clients of an earlier one may
// still call.
func (a *appAdd) preparePort(ctx context.Context, api *admin.Client) error {
	if !a.etcd || a.existing != "" {
		return nil
	}
	_, _, err := api.PrepareEtcdPort(ctx, a.dir.portRequest(a.result.Keyspace, int(a.port)))
	return err
}

// openPort gives an etcd keyspace its port, and writes the endpoints into the folder.
func (a *appAdd) openPort(ctx context.Context, api *admin.Client) error {
	if !a.etcd {
		return nil
	}
	opened, _, err := api.OpenEtcdPort(ctx, a.dir.portRequest(a.result.Keyspace, int(a.port)))
	if err != nil || !a.hasFolder() {
		return err
	}

	settings := a.dir.etcdSettings(opened.Keyspace, opened.Port)
	a.result.EtcdEndpoints = settings.Gateways
	return a.dir.writeSettings(a.result.User, settings)
}

// awaitGateways waits until the running gateways have tried to open the port. It only warns, because
// the application exists by now, and the user needs the result.
func (a *appAdd) awaitGateways(ctx context.Context, api *admin.Client) {
	if !a.etcd {
		return
	}

	app := awaitPort(ctx, api, a.result.User, a.result.Keyspace)
	for _, u := range app.Unopened {
		a.con.Notef("gateway %s has not opened the port: %s", u.Gateway, whyUnopened(u))
	}
	if len(app.Endpoints) == 0 {
		a.con.Notef("no gateway serves the keyspace yet; flotilla app show %s lists those that do", a.result.User)
	}
	if !a.hasFolder() {
		a.result.EtcdEndpoints = app.Endpoints
	}
}

// awaitPort returns the last state of an application that the scheduler has shown.
func awaitPort(ctx context.Context, api *admin.Client, name, keyspace string) (app admin.App) {
	ctx, cancel := context.WithTimeout(ctx, gatewayWait)
	defer cancel()

	for {
		all, _ := appsNamed(ctx, api, name) // the next round asks again
		if i := slices.IndexFunc(all, func(app admin.App) bool { return app.Keyspace == keyspace }); i >= 0 {
			app = all[i]
		}

		pending := slices.ContainsFunc(app.Unopened, func(u admin.UnopenedPort) bool { return u.Error == "" })
		if !pending && len(app.Endpoints)+len(app.Unopened) > 0 {
			return app
		}
		if env.Real().Sleep(ctx, gatewayPause) != nil {
			return app
		}
	}
}

func whyUnopened(u admin.UnopenedPort) string {
	return cmp.Or(u.Error, "it has not tried yet, or needs an upgrade")
}

func (a *appAdd) printEtcd() {
	switch endpoints := strings.Join(a.result.EtcdEndpoints, ","); {
	case a.hasFolder():
		a.con.Printf(`Give the application the folder %[1]s, let it reach these endpoints, and try it:
  etcdctl --endpoints %[2]s \
    --cacert %[1]s/ca.pem --cert %[1]s/cert.pem --key %[1]s/key.pem get greeting
`, a.dir.argument(a.result.User), endpoints)
	case endpoints != "":
		a.con.Printf("Try it:\n  etcdctl --endpoints %s get greeting\n", endpoints)
	}
}
