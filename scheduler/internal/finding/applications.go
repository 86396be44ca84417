package finding

import (
	"github.com/flotillakv/flotilla/internal/rpc/linkcheck"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// ReachedLimit says that a gateway has lately rejected or ended something of an application.
type ReachedLimit struct {
	Gateway     string
	Application string // empty for the clients of the gateway's own port without TLS
	Limit       string // one of the names in package linkcheck
}

// shares has the name of each shared resource, and the remedy.
var shares = map[string]struct{ what, remedy string }{
	linkcheck.LimitConnections: {"connections", "let it close or reuse its clients, or raise gateway.max-connections"},
	linkcheck.LimitStreams:     {"streams and waiting locks", "let it close those that it does not need, or raise gateway.max-connections"},
	linkcheck.LimitRequests:    {"requests in progress", "let it send fewer at a time, or add a gateway"},
	linkcheck.LimitWatches:     {"watches", "let it close those that it does not need, or add a gateway"},
	linkcheck.LimitMemory:      {"memory", "look for clients that read slowly or list much at a time, or raise gateway.memory-limit"},
}

// reachedLimits observes the applications that a gateway has limited.
func (o *observer) reachedLimits() {
	for _, r := range o.ReachedLimits {
		who := "application " + r.Application
		if r.Application == "" {
			who = "an application without TLS"
		}
		gateway := admin.Subject{Kind: admin.SubjectGateway, ID: r.Gateway}

		switch share, known := shares[r.Limit]; {
		case known:
			found := o.add(applicationLimited, gateway, "flotilla app list",
				"%s has reached its share of the %s of gateway %s; %s", who, share.what, r.Gateway, share.remedy)
			found.detail = r.Application + " " + r.Limit
		case r.Limit == linkcheck.LimitResponseSize:
			found := o.add(responseTooLarge, gateway, "flotilla app list",
				"%s has asked gateway %s for more keys than fit into one response; "+
					"raise gateway.memory-limit to six times the size of the response, or read smaller pages", who, r.Gateway)
			found.detail = r.Application
		}
	}
}
