package finding

import (
	"cmp"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/health"
)

// GatewaySilentAfter is longer than three of a gateway's pauses between its reports.
const GatewaySilentAfter = 15 * time.Second

// Gateway is one that runs, or that has run and is not known to be retired.
type Gateway struct {
	Name        string // the host:port under which it reports
	Host        string
	State       string        // as in admin.Gateway
	Silence     time.Duration // since its last report, or since the beginning of the term
	BesideStore bool          // a store runs on the same host
}

func (g Gateway) silent() bool { return g.Silence > GatewaySilentAfter }

// MissingGateways returns the gateways that should run, and do not. A gateway that has stopped in
// order on a host without a store was probably scaled away, so it counts only if no other runs.
func MissingGateways(all []Gateway) (missing []Gateway) {
	outage := allSilent(all)
	for _, g := range all {
		if g.silent() && (outage || g.BesideStore || g.State != admin.GatewayStopped) {
			missing = append(missing, g)
		}
	}
	return missing
}

func allSilent(gateways []Gateway) bool {
	return len(gateways) > 0 && !slices.ContainsFunc(gateways, func(g Gateway) bool { return !g.silent() })
}

// gateways observes the gateways that are missing. If none runs, that is one finding.
func (o *observer) gateways() {
	const command = "flotilla host list"

	missing := MissingGateways(o.Gateways)
	if allSilent(o.Gateways) {
		var names []string
		for _, g := range missing {
			names = append(names, g.Name)
		}
		o.add(gatewaysDown, theCluster, command,
			"no gateway is running, so applications that use HTTP, gRPC or etcd's API cannot connect; start %s", enumerate(names))
		return
	}

	for _, g := range missing {
		what := "is down or cannot reach the schedulers"
		if g.State == admin.GatewayStopped {
			what = "has stopped"
		}
		o.add(gatewayDown, admin.Subject{Kind: admin.SubjectGateway, ID: g.Name}, command,
			"gateway %s %s; start it, or run flotilla host forget-gateway if it is retired", g.Name, what).host = g.Host
	}
}

// noteGatewayOutage makes the cluster unhealthy if none of its gateways runs. It must follow all other
// faults, to know whether this is the only one.
func noteGatewayOutage(summary *health.Sentence, gateways []Gateway) (onlyFault bool) {
	if !allSilent(gateways) {
		return false
	}

	fault := "no gateway is running"
	last := slices.MinFunc(gateways, func(a, b Gateway) int { return cmp.Compare(a.Silence, b.Silence) })
	if last.State == admin.GatewayDown {
		fault = "all gateways are down"
	}
	onlyFault = summary.Healthy
	summary.AddFaultFirst(fault)
	return onlyFault
}
