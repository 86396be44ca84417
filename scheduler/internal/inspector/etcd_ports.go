package inspector

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/internal/rpc/linkcheck"
	"github.com/flotillakv/flotilla/scheduler/internal/apps"
	"github.com/flotillakv/flotilla/scheduler/internal/finding"
)

// recordEtcdPorts keeps the ports of the gateways' configurations in the catalog, until ctx ends.
func (in *Inspector) recordEtcdPorts(ctx context.Context) {
	for in.o.Catalog != nil && env.AwaitTick(ctx, in.o.Env, tick) == nil {
		gateways := in.Gateways().Gateways
		x, err := in.o.Catalog.Index()
		if err != nil || maps.Equal(x.EtcdPorts(), apps.WithReported(x.Catalog, gateways)) {
			continue
		}

		_, _ = in.o.Catalog.Change(ctx, func(c *keyspace.Catalog) error { // the next tick tries again
			c.SetEtcdPorts(apps.WithReported(c, gateways))
			return nil
		})
	}
}

// etcdKeyspaces describes the etcd keyspaces that gateways should serve.
func (in *Inspector) etcdKeyspaces(c *keyspace.Catalog) (all []finding.EtcdKeyspace) {
	gateways, ports := in.Gateways().Gateways, c.EtcdPorts()
	for i := range c.Keyspaces {
		k := &c.Keyspaces[i]
		if !k.Etcd() || k.State != keyspace.Enabled {
			continue
		}

		p := ports.Of(k.Name)
		if p.State == keyspace.PortClosed && len(k.Grants) == 0 { // the data of a removed application
			continue
		}

		e := finding.EtcdKeyspace{Name: k.Name}
		if p.State == keyspace.PortOpen {
			e.Port = p.Number
		}
		e.Addrs, e.Unopened = apps.Serving(k, e.Port != 0, gateways)
		e.Stopped, e.Undoing = apps.OutOfService(k.Name, gateways)
		all = append(all, e)
	}
	return all
}

// withEndpoints keeps only the keyspaces with an endpoint, whose names and number are checked.
func withEndpoints(r *schedulerpb.ReportLinksRequest, keyspaces []string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.Etcd)), func(name string) bool {
		return !slices.Contains(keyspaces, name)
	})
}

func checkClusterPorts(failures map[string]string) error {
	if len(failures) > linkcheck.MaxClusterPorts {
		return fmt.Errorf("a gateway may report at most %d ports of the cluster", linkcheck.MaxClusterPorts)
	}

	for name, text := range failures {
		if keyspace.CheckName(name) != nil || len(text) > linkcheck.MaxErrorBytes || strings.ContainsFunc(text, unicode.IsControl) {
			return fmt.Errorf("%.200q is not a keyspace with a short error", name+"="+text)
		}
	}
	return nil
}
