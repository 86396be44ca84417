package admin

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/clientdir"
	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/health"
)

const hostProbeTimeout = 2 * time.Second

// readHosts returns all hosts, including those of which only a removed store is left.
func (f *clusterFlags) readHosts(ctx context.Context, api *admin.Client) (hosts.Cluster, *health.Report, error) {
	members, err := command.ReadMembers(ctx, api)
	if err != nil {
		return nil, nil, err
	}
	stores, _, err := api.Stores(ctx)
	if err != nil {
		return nil, nil, err
	}

	gateways, _, err := api.Gateways(ctx)
	if err != nil {
		return nil, nil, err
	}

	report := new(health.Report)
	if _, err := api.Health(ctx, report); err != nil {
		return nil, nil, err
	}

	var list hosts.Cluster
	for _, m := range members {
		h := list.Add(hosts.NameOf(cmp.Or(m.ClientURL, m.PeerURL))) // a joining member has no client URL
		h.Zone = cmp.Or(h.Zone, m.Zone)
		h.Schedulers = append(h.Schedulers,
			hosts.Scheduler{Name: m.Name, ID: m.ID, State: m.State, Leader: m.Leader, Release: m.Release})
	}
	for _, s := range stores.Stores {
		if s.Store.Address != "" {
			h := list.Add(hosts.NameOf(s.Store.Address))
			h.Zone = cmp.Or(h.Zone, s.Store.Labels["zone"])
			h.Stores = append(h.Stores, storeOnHost(s, report))
			h.SingleProcess = h.SingleProcess || s.Store.SingleProcess && s.Store.StateName != "Tombstone"
		}
	}
	for _, g := range gateways.Gateways {
		list.AddReportedGateway(g.Address, g.Etcd, g.Silent)
	}

	f.probeGateways(ctx, list)
	return list, report, ctx.Err()
}

func storeOnHost(s *admin.Store, report *health.Report) hosts.Store {
	store := hosts.Store{
		ID: s.Store.ID, StatusAddress: s.Store.StatusAddress, Release: s.Store.Release,
		State: hosts.Up, Leaving: isLeaving(s), Staged: s.Store.Staged, Replicas: s.Status.RegionCount,
	}

	isDown := func(h health.Store) bool { return h.ID == store.ID && h.Down() && !h.NoScheduler }
	if s.Store.StateName == "Tombstone" {
		store.State = hosts.Removed
	} else if slices.ContainsFunc(report.Stores, isDown) {
		store.State = hosts.Down
	}
	return store
}

// probeGateways adds the gateways of the client folder, and asks all gateways for their state.
func (f *clusterFlags) probeGateways(ctx context.Context, list hosts.Cluster) {
	folder, _ := clientdir.Read(f.ClientDir) // the command has checked the folder, if it has one
	for _, text := range folder.Gateways {
		if u, err := url.Parse(text); err == nil {
			list.AddConfiguredGateway(u.Host)
		}
	}

	var probes sync.WaitGroup
	for _, h := range list {
		for i := range h.Gateways {
			g := &h.Gateways[i]
			probes.Go(func() {
				if responds, ready := f.probeServer(ctx, g.Address); ready {
					g.State = hosts.Up
				} else if responds {
					g.State = hosts.NotReady
				}
			})
		}
	}
	probes.Wait()
}

// probeServer calls /readyz at a gateway's port or a status port.
func (f *clusterFlags) probeServer(ctx context.Context, address string) (responds, ready bool) {
	ctx, cancel := context.WithTimeout(ctx, hostProbeTimeout)
	defer cancel()

	client, scheme, err := f.HTTPClient()
	if err != nil {
		return false, false
	}
	defer client.CloseIdleConnections()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://"+address+"/readyz", nil)
	if err != nil {
		return false, false
	}
	resp, err := client.Transport.RoundTrip(req) // follows no redirect
	if err != nil {
		return false, false
	}
	_ = resp.Body.Close() // the status says enough

	ready = resp.StatusCode == http.StatusOK
	return ready || resp.StatusCode == http.StatusServiceUnavailable, ready
}
