package inspector

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/rpc/linkcheck"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/finding"
)

const (
	// gatewaySilentAfter is longer than three of a gateway's pauses between its reports.
	gatewaySilentAfter = 15 * time.Second

	// gatewayForgottenAfter lets a gateway leave the list that was only switched off.
	gatewayForgottenAfter = 10 * time.Minute
)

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
	portOffset   int
	reached      []finding.ReachedLimit
}

// Gateways returns the gateways that have reported recently, sorted by address.
func (in *Inspector) Gateways() *admin.Gateways {
	g := &in.gateways
	g.mu.Lock()
	defer g.mu.Unlock()

	now := in.o.Env.Now()
	g.forgetOld(now)

	list := &admin.Gateways{Gateways: []admin.Gateway{}, InitialEtcdFormat: in.o.Cluster.InitialEtcdFormat()}
	for _, address := range slices.Sorted(maps.Keys(g.byAddress)) {
		report := g.byAddress[address]
		age := now.Sub(report.received)
		shown := admin.Gateway{Address: address, AgeSeconds: age.Seconds(), Silent: age > gatewaySilentAfter}
		shown.Etcd, shown.EtcdFormat = report.etcd, report.etcdFormat
		shown.ClusterPorts, shown.EtcdPortOffset = report.clusterPorts, report.portOffset
		shown.StoppedKeyspaces = report.stopped
		for _, l := range report.broken {
			shown.Unreachable = append(shown.Unreachable, l.To)
		}
		list.Gateways = append(list.Gateways, shown)
	}
	return list
}

// ForgetGateway drops all that a gateway has reported.
func (in *Inspector) ForgetGateway(address string) {
	in.reported.put(in.o.Env.Now(), admin.Subject{Kind: admin.SubjectGateway, ID: address}, nil)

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
