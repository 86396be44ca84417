package apps

import (
	"cmp"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// List returns the applications of a catalog. scheme is that of the gateways' URLs.
func List(c *keyspace.Catalog, gateways []admin.Gateway, scheme string) *admin.Apps {
	list := &admin.Apps{Apps: []admin.App{}}
	ports, open := c.EtcdPorts(), c.OpenEtcdPorts()
	for i := range c.Keyspaces {
		k := &c.Keyspaces[i]
		app := admin.App{Keyspace: k.Name, State: strings.ToLower(string(k.State)), Etcd: k.Etcd(), Endpoints: []string{}}
		if k.Dropped() {
			app.State = admin.AppDropped
		}
		if k.Etcd() {
			if p := ports.Of(k.Name); p.State != keyspace.PortClosed {
				app.Port = p.Number
			}
		}

		app.OutOfService, _ = OutOfService(k.Name, gateways)
		var addrs []string
		addrs, app.Unopened = Serving(k, open[k.Name] != 0, gateways)
		for _, addr := range addrs {
			app.Endpoints = append(app.Endpoints, scheme+"://"+addr)
		}

		for user, right := range k.Grants {
			app.Name, app.Permission = user, string(right)
			list.Apps = append(list.Apps, app)
		}
	}

	slices.SortFunc(list.Apps, func(a, b admin.App) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Keyspace, b.Keyspace))
	})
	return list
}

// OutOfService reports whether a running gateway has stopped serving an etcd keyspace, and
// whether the cause is an undo that has not finished.
func OutOfService(name string, gateways []admin.Gateway) (stopped, undoing bool) {
	for _, g := range gateways {
		if !g.Silent {
			stopped = stopped || slices.Contains(g.StoppedKeyspaces, name)
			undoing = undoing || slices.Contains(g.UndoingKeyspaces, name)
		}
	}
	return stopped, undoing
}

// Serving returns the addresses at which running gateways serve a keyspace. If its port is open, it
// also returns the gateways that lack it.
func Serving(k *keyspace.Keyspace, open bool, gateways []admin.Gateway) (addrs []string, unopened []admin.UnopenedPort) {
	for _, g := range gateways {
		switch {
		case g.Silent || k.Dropped():
		case !k.Etcd():
			addrs = append(addrs, g.Address)
		case g.Etcd[k.Name] != "":
			addrs = append(addrs, g.Etcd[k.Name])
		case open:
			unopened = append(unopened, admin.UnopenedPort{Gateway: g.Address, Error: g.ClusterPorts[k.Name]})
		}
	}
	return addrs, unopened
}
