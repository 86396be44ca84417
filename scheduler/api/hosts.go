package api

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
)

// listHosts groups the servers as flotilla host list does. That command also probes the gateways from
// the user's machine, whereas this list goes by their reports.
func (h *handler) listHosts(r *http.Request, members *pdpb.GetMembersResponse) (any, error) {
	c, report := h.Cluster(), h.Health()
	if c == nil || report == nil {
		return nil, errNotLeading
	}

	list := hosts.Cluster{}
	addSchedulers(&list, members, h.Roster.Seats(r.Context(), true))
	addStores(&list, c.View(), report)
	addGateways(&list, h.knownGateways())
	return map[string]hosts.Cluster{"hosts": list}, nil
}

func addSchedulers(list *hosts.Cluster, members *pdpb.GetMembersResponse, seats []member.Seat) {
	for _, m := range members.Members {
		urls := slices.Concat(m.ClientUrls, m.PeerUrls) // a joining member has no client URL
		if len(urls) == 0 {
			continue
		}

		seat := seatOf(seats, m)
		s := hosts.Scheduler{
			Name: m.Name, ID: m.MemberId, State: hosts.Down, Release: seat.Release,
			Leader: m.MemberId == members.Leader.GetMemberId(),
		}
		if seat.Learner {
			s.State = hosts.Joining
		} else if seat.Healthy {
			s.State = hosts.Up
		}

		host := list.Add(hosts.NameOf(urls[0]))
		host.Zone, host.Schedulers = cmp.Or(host.Zone, seat.Zone), append(host.Schedulers, s)
	}
}

func addStores(list *hosts.Cluster, v *cluster.View, report *health.Report) {
	for i := range report.Stores {
		judged := &report.Stores[i]
		known := v.Store(judged.ID)
		if known == nil || judged.Addr == "" {
			continue
		}

		s := hosts.Store{
			ID: judged.ID, StatusAddress: judged.StatusAddr, State: hosts.Up, Release: known.Release(),
			Leaving: judged.Leaving, Staged: judged.Staged, Replicas: judged.Regions,
		}
		if judged.Down() && !judged.NoScheduler {
			s.State = hosts.Down
		}

		host := list.Add(hosts.NameOf(judged.Addr))
		host.Zone, host.Stores = cmp.Or(host.Zone, known.Label("zone")), append(host.Stores, s)
		host.SingleProcess = host.SingleProcess || known.SingleProcess()
	}
}

// addGateways gives each gateway the state that it has in the list of gateways, because nobody probes it.
func addGateways(list *hosts.Cluster, gateways []admin.Gateway) {
	states := make(map[string]string)
	for _, g := range gateways {
		list.AddReportedGateway(g.Address, g.Etcd, g.Silent)
		states[g.Address] = g.State
	}

	for _, host := range *list {
		for i := range host.Gateways {
			host.Gateways[i].State = states[host.Gateways[i].ReportedAs]
		}
	}
}
