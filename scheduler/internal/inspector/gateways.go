package inspector

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/rpc/linkcheck"
	"github.com/flotillakv/flotilla/internal/usage"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/finding"
)

// gatewayForgottenAfter is how long the last report of a silent gateway is kept.
const gatewayForgottenAfter = 10 * time.Minute

// gatewayReports holds the last report of up to maxLinkReports gateways.
type gatewayReports struct {
	mu        sync.Mutex
	byAddress map[string]gatewayReport
}

type gatewayReport struct {
	security   gatewaySecurity
	received   time.Time
	broken     []finding.Link
	etcd       map[string]string
	etcdFormat uint64

	clusterPorts map[string]string
	stopped      []string
	undoing      []string
	portOffset   int
	reached      []finding.ReachedLimit
	users        usage.Report // nil if the gateway's release sends none
	stopping     bool
}

func (r gatewayReport) silent(now time.Time) bool {
	return r.stopping || now.Sub(r.received) > finding.GatewaySilentAfter
}

// Gateways returns the gateways that have reported recently or are missing, sorted by address.
func (in *Inspector) Gateways() *admin.Gateways {
	byAddress := in.reportedGateways()
	if in.o.Inventory != nil {
		known := in.o.Inventory.Gateways()
		for _, g := range finding.MissingGateways(known) {
			if byAddress[g.Name] == nil {
				byAddress[g.Name] = &admin.Gateway{Address: g.Name, AgeSeconds: g.Silence.Seconds(), Silent: true}
			}
		}
		for _, g := range known {
			if shown := byAddress[g.Name]; shown != nil {
				shown.State, shown.Host = g.State, g.Host
			}
		}
	}

	list := &admin.Gateways{Gateways: []admin.Gateway{}, InitialEtcdFormat: etcdrow.OmittedValuesVersion}
	for _, address := range slices.Sorted(maps.Keys(byAddress)) {
		list.Gateways = append(list.Gateways, *byAddress[address])
	}
	return list
}

// HasOlderGateway reports whether a gateway may run, or return, that cannot read a version of etcd's rows.
// One that has not reported to this leader counts until it has stopped in order, or is forgotten.
func (in *Inspector) HasOlderGateway(version uint64) bool {
	reported := in.reportedGateways()
	return slices.ContainsFunc(in.o.Inventory.Gateways(), func(g finding.Gateway) bool {
		if report := reported[g.Name]; report != nil {
			return report.EtcdFormat < version
		}
		return g.State != admin.GatewayStopped
	})
}

// reportedGateways describes the gateways that have reported to this leader recently, by address.
func (in *Inspector) reportedGateways() map[string]*admin.Gateway {
	g := &in.gateways
	g.mu.Lock()
	defer g.mu.Unlock()

	now := in.o.Env.Now()
	g.forgetOld(now)

	byAddress := make(map[string]*admin.Gateway, len(g.byAddress))
	for address, report := range g.byAddress {
		shown := &admin.Gateway{Address: address, AgeSeconds: now.Sub(report.received).Seconds(), State: admin.GatewayUp}
		if report.silent(now) {
			shown.Silent, shown.State = true, admin.GatewayStopped // the inventory knows better, unless it was replaced
		}
		shown.Etcd, shown.EtcdFormat = report.etcd, report.etcdFormat
		shown.ClusterPorts, shown.EtcdPortOffset = report.clusterPorts, report.portOffset
		shown.StoppedKeyspaces, shown.UndoingKeyspaces = report.stopped, report.undoing
		for _, l := range report.broken {
			shown.Unreachable = append(shown.Unreachable, l.To)
		}
		byAddress[address] = shown
	}
	return byAddress
}

// ForgetGateway drops all that a gateway has reported.
func (in *Inspector) ForgetGateway(address string) {
	in.reported.put(in.o.Env.Now(), admin.Subject{Kind: admin.SubjectGateway, ID: address}, nil)
	if in.o.Inventory != nil {
		in.o.Inventory.ForgetGateway(address)
	}

	in.gateways.mu.Lock()
	defer in.gateways.mu.Unlock()
	delete(in.gateways.byAddress, address)
}

func (g *gatewayReports) put(address string, report gatewayReport) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.byAddress == nil {
		g.byAddress = make(map[string]gatewayReport)
	}
	if _, known := g.byAddress[address]; !known {
		g.forgetOld(report.received)
		if len(g.byAddress) >= maxLinkReports {
			return
		}
	}
	g.byAddress[address] = report
}

func (g *gatewayReports) forgetOld(now time.Time) {
	maps.DeleteFunc(g.byAddress, func(_ string, r gatewayReport) bool {
		return now.Sub(r.received) > gatewayForgottenAfter
	})
}

func checkEtcdEndpoints(endpoints map[string]string) error {
	if len(endpoints) > linkcheck.MaxTargets {
		return fmt.Errorf("a gateway may report at most %d etcd endpoints", linkcheck.MaxTargets)
	}

	for name, address := range endpoints {
		if keyspace.CheckName(name) != nil || !gatewayAddress.MatchString(address) {
			return fmt.Errorf("the etcd endpoint %.200q is not keyspace=host:port", name+"="+address)
		}
	}
	return nil
}
